package client_test

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/client"
	"github.com/pawl-go/pawl/internal/testkit/must"
)

// hideNextStep returns the URL of a proxy whose responses lack next_step, as those of an older server do.
func hideNextStep(t *testing.T, server string) string {
	proxy := httputil.NewSingleHostReverseProxy(must.Value(url.Parse(server)))
	proxy.ModifyResponse = func(r *http.Response) error {
		defer r.Body.Close()
		body, err := io.ReadAll(r.Body)
		if err != nil {
			return err
		}
		// A name of the same length keeps Content-Length valid.
		r.Body = io.NopCloser(bytes.NewReader(bytes.ReplaceAll(body, []byte(`"next_step"`), []byte(`"unrelated"`))))
		return nil
	}
	front := httptest.NewServer(proxy)
	t.Cleanup(front.Close)
	return front.URL
}

func TestOlderServerGetsNoCallUntilItsUpgrade(t *testing.T) {
	w := newFixture(t)
	upgraded := w.serve(t, nil)
	passive := &client.Options{Passive: true}
	c := open(t, hideNextStep(t, upgraded), token, passive, pawl.Handle(w))
	r := pawl.Request{Under: pawl.Key("k"), Caller: alice, Intent: credit{"A", "1.00"}}

	_, executeErr := c.Execute(t.Context(), r)
	_, statusErr := c.Status(t.Context(), r)
	for method, err := range map[string]error{"Execute": executeErr, "Status": statusErr} {
		if !errors.Is(err, pawl.ErrUnavailable) || !strings.Contains(err.Error(), "upgrade the server") {
			t.Errorf("%s returns %v", method, err)
		}
	}

	op, err := open(t, upgraded, token, passive).Status(t.Context(), r)
	if op.Status != pawl.StatusAdmitted || w.callCount(op.ID) != 0 {
		t.Fatalf("got %+v and %v after %d calls", op, err, w.callCount(op.ID))
	}
	w.advance(time.Minute) // the backoff after "not sent"
	op, err = open(t, upgraded, token, passive, pawl.Handle(w)).Execute(t.Context(), r)
	if err != nil || w.callCount(op.ID) != 1 {
		t.Errorf("after the upgrade, got %+v and %v after %d calls", op, err, w.callCount(op.ID))
	}
}
