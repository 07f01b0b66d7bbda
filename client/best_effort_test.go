package client_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"strings"
	"testing"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/client"
	"github.com/pawl-go/pawl/timings"
)

// lossyHandler loses each response.
type lossyHandler struct{ isBestEffort bool }

func (h lossyHandler) Timings() timings.Kind { return timings.Kind{BestEffort: h.isBestEffort} }

func (lossyHandler) Perform(context.Context, pawl.Call[credit]) (pawl.Outcome, error) {
	return pawl.Outcome{}, io.ErrUnexpectedEOF
}

func TestBothSidesMustDeclareBestEffort(t *testing.T) { // [G11]
	for _, c := range []struct {
		inHandler, onServer bool
		want                error
		wantWarnings        int
	}{
		{inHandler: true, onServer: true, want: pawl.ErrMaybeDone},
		{inHandler: true, want: pawl.ErrPending, wantWarnings: 1},
		{onServer: true, want: pawl.ErrPending},
	} {
		w := newFixture(t)
		url := w.serve(t, map[string]timings.Kind{credit{}.Kind(): {BestEffort: c.onServer, PauseAfter: 5}})
		var log bytes.Buffer
		options := &client.Options{Passive: true, Logger: slog.New(slog.NewTextHandler(&log, nil))}
		g := open(t, url, token, options, pawl.Handle(lossyHandler{isBestEffort: c.inHandler}))
		request := pawl.Request{Under: pawl.Key("k"), Caller: alice, Intent: credit{"A", "1.00"}}
		_, _ = g.Execute(t.Context(), request)
		w.advance(lookupStep)
		noError(t, g.Recover(t.Context()))
		op, err := g.Execute(t.Context(), request)
		noError(t, g.Close())
		isEnded := op.Status == pawl.StatusMaybeDone || op.Status == pawl.StatusNeedsReconciliation
		if !errors.Is(err, c.want) || !isEnded || strings.Count(log.String(), "has BestEffort") != c.wantWarnings {
			t.Errorf("%+v: got %+v, %v, and the log:\n%s", c, op, err, &log)
		}
	}
}
