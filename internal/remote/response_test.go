package remote

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strings"
	"testing"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/rules"
)

func respond(status int, contentType, body string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", contentType)
		w.WriteHeader(status)
		fmt.Fprint(w, body)
	}
}

// The test finds the calls by reflection, so that it also covers those that are added later [C1].
func TestNoCallAcceptsAForeignResponse(t *testing.T) {
	const id = "01234567-89ab-4cde-8f01-23456789abcd"
	for name, gateway := range map[string]http.HandlerFunc{
		"a message":         respond(200, "application/json", `{"message": "back soon"}`),
		"similar fields":    respond(200, "application/json", `{"id": "7", "status": "ok", "operation": {}, "task": {}}`),
		"null":              respond(200, "application/json", `null`),
		"a page":            respond(200, "text/html", `<html></html>`),
		"a 404":             respond(404, "text/html", `<html></html>`),
		"another problem":   respond(404, "application/problem+json", `{"type": "https://example.com/problems/not-found"}`),
		"a similar problem": respond(404, "application/problem+json", `{"type": "/problems/not-found", "title": "Not Found"}`),
	} {
		server := httptest.NewServer(gateway)
		c, err := New(server.URL, "token-0123456789abcdef", nil, nil)
		if err != nil {
			t.Fatal(err)
		}
		for method, call := range reflect.ValueOf(c).Methods() {
			var args []reflect.Value
			for in := range call.Type().Ins() {
				switch in {
				case reflect.TypeFor[context.Context]():
					args = append(args, reflect.ValueOf(t.Context()))
				case reflect.TypeFor[string]():
					args = append(args, reflect.ValueOf(id))
				case reflect.TypeFor[api.ResultQuery]():
					args = append(args, reflect.ValueOf(api.ResultQuery{ID: id}))
				default:
					args = append(args, reflect.Zero(in))
				}
			}
			results := call.Call(args)
			err, _ := results[len(results)-1].Interface().(error)
			if !rules.IsSetupError(err) || rules.IsVerdict(err) {
				t.Errorf("%s took %s for Pawl's response: %v", method.Name, name, err)
			}
		}
		server.Close()
	}
}

func TestErrorAfterALostResponse(t *testing.T) { // [C2]
	lost := respond(502, "text/html", "")
	for name, c := range map[string]struct {
		response         http.HandlerFunc
		first, afterLoss driver.Class
	}{
		"a rotated token":      {problemHandler(401, "unauthorized", ""), driver.ErrRefused, driver.ErrNotConfirmed},
		"a removed permission": {problemHandler(403, "refused", ""), driver.ErrRefused, driver.ErrNotConfirmed},
		"another instance":     {problemHandler(400, "invalid", ""), driver.ErrInvalid, driver.ErrNotConfirmed},
		"a proxy's 301":        {respond(301, "text/html", ""), driver.ErrMisconfigured, driver.ErrNotConfirmed},
		"a proxy's 404":        {respond(404, "text/html", ""), driver.ErrMisconfigured, driver.ErrNotConfirmed},
		"a gateway's 200":      {respond(200, "text/html", ""), driver.ErrNotConfirmed, driver.ErrNotConfirmed},
		"an internal error":    {problemHandler(500, "internal-error", ""), driver.ErrNotConfirmed, driver.ErrNotConfirmed},
		"a denial":             {problemHandler(409, "refused", rules.ReasonRevoked), driver.ErrRefused, driver.ErrRefused},
		"an expiry":            {problemHandler(410, "expired", ""), driver.ErrExpired, driver.ErrExpired},
		"a reused key":         {problemHandler(422, "key-reused", ""), driver.ErrKeyReused, driver.ErrKeyReused},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if err := sendWithResponses(t, c.response); driver.ClassOf(err) != c.first {
				t.Errorf("on the first attempt: got %q, want %q: %v", driver.ClassOf(err), c.first, err)
			}
			err := sendWithResponses(t, lost, c.response)
			if driver.ClassOf(err) != c.afterLoss || !strings.Contains(err.Error(), rules.LastError(err).Error()) {
				t.Errorf("after a lost response: got %q, want %q: %v", driver.ClassOf(err), c.afterLoss, err)
			}
		})
	}
}

func TestRedirectToAnotherPathIsNoVerdict(t *testing.T) { // [C1]
	mux := http.NewServeMux()
	mux.Handle("/", problemHandler(404, "not-found", ""))
	mux.Handle("/v1/approvals/moved", http.RedirectHandler("/pawl/v1/approvals/moved", http.StatusFound))
	mux.Handle("/v1/approvals/replaced", http.RedirectHandler("/v1/approvals/other", http.StatusFound))
	server := httptest.NewServer(mux)
	defer server.Close()
	c, err := New(server.URL, "token-0123456789abcdef", nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	for id, want := range map[string]driver.Class{"moved": driver.ErrNotFound, "replaced": driver.ErrMisconfigured} {
		if _, err := c.Review(t.Context(), id, nil); driver.ClassOf(err) != want {
			t.Errorf("%s: got %v, want %q", id, err, want)
		}
	}
}

func TestRetryRecognizesOnlyItsOwnResolution(t *testing.T) { // [C2]
	const id = "01234567-89ab-4cde-8f01-23456789abcd"
	const history = `{"operation": {"id": "` + id + `", "kind": "k", "status": "succeeded", "result": "cr_1"},
		"events": [{"what": "resolution", "outcome": "succeeded", "reason": "found it"}]}`
	for _, c := range []struct {
		result, reason string
		want           driver.Class
	}{
		{"cr_1", "found it", ""},
		{"cr_2", "found it", driver.ErrRefused},
		{"cr_1", "another operator's reason", driver.ErrRefused},
	} {
		client := clientFor(t, respond(502, "text/html", ""), problemHandler(409, "refused", rules.ReasonNotResolvable),
			respond(200, "application/json", history))
		resolution := api.Resolution{Outcome: api.Outcome{Status: api.Succeeded, Result: c.result}, Reason: c.reason}
		if _, err := client.Resolve(t.Context(), id, resolution); driver.ClassOf(err) != c.want {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}

func TestEmptyRecoveryAfterALostResponseIsNotConfirmed(t *testing.T) { // [C2]
	client := clientFor(t, respond(502, "text/html", ""), respond(200, "application/json", `{"tasks": []}`))
	if _, err := client.RecoverTasks(t.Context(), api.Recovery{}); driver.ClassOf(err) != driver.ErrNotConfirmed {
		t.Errorf("got %v", err)
	}
}
