package client_test

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/client"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/testkit/porttest"
	"github.com/pawl-go/pawl/memstore"
	"github.com/pawl-go/pawl/timings"
)

// The same tests run on a gate, on a client that calls the provider itself, and on a client whose server does.
func TestClientBehavesLikeAGate(t *testing.T) {
	type start func(t *testing.T, w *fixture, kindTimings timings.Kind, h pawl.Handler) gate
	for name, start := range map[string]start{
		"gate": func(t *testing.T, w *fixture, _ timings.Kind, h pawl.Handler) gate {
			g, err := pawl.New(t.Context(), w.store, &pawl.Config{Passive: true, Logger: nopLogger()}, h)
			if err != nil {
				t.Fatal(err)
			}
			return g
		},
		"client": func(t *testing.T, w *fixture, kindTimings timings.Kind, h pawl.Handler) gate {
			url := w.serve(t, map[string]timings.Kind{"credit.create": kindTimings})
			return open(t, url, token, &client.Options{Passive: true}, h)
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newFixture(t)
			g := start(t, w, timings.Kind{}, pawl.Handle(w))
			suite(t, w, g)
			testRecovery(t, w, g, recoveries())
			if err := g.Close(); err != nil {
				t.Error(err)
			}
		})
		t.Run(name+" whose provider recognizes repeated calls", func(t *testing.T) {
			w := newFixture(t)
			p := idempotentProvider{w}
			testRecovery(t, w, start(t, w, p.Timings(), pawl.Handle(p)), idempotentRecoveries())
		})
	}
	t.Run("client without handlers", func(t *testing.T) {
		w := newFixture(t)
		suite(t, w, open(t, w.serve(t, nil, pawl.Handle(w)), token, nil))
	})
}

// A user's token needs no Caller, and a signed grant works like a stored one.
func TestUserTokenNeedsNoCaller(t *testing.T) {
	w := newFixture(t)
	url := w.serve(t, nil)
	signed, err := open(t, url, token, nil).IssueToken(t.Context(), pawl.Approval{
		ID: "ticket-42", By: "bob", For: alice, Intent: credit{"A", "1.00"}, Lifetime: time.Hour,
	})
	if err != nil {
		t.Fatal(err)
	}
	user := open(t, url, userToken, &client.Options{Passive: true}, pawl.Handle(w))
	op, err := user.Execute(t.Context(), pawl.Request{Under: signed})
	if err != nil || op.Result != "cr_alice" {
		t.Errorf("got %+v, %v", op, err)
	}
	if got, err := user.Get(t.Context(), op.ID, pawl.Caller{}); err != nil || got.Status != pawl.StatusSucceeded {
		t.Errorf("got %+v, %v", got, err)
	}
	if _, err := user.Execute(t.Context(),
		pawl.Request{Under: pawl.Grant{Tenant: "b", ID: "ticket-42"}}); !errors.Is(err, pawl.ErrRefused) {
		t.Errorf("another tenant's grant: got %v", err)
	}
	if err := user.Recover(t.Context()); !errors.Is(err, pawl.ErrMisconfigured) ||
		!strings.Contains(err.Error(), "Passive") {
		t.Errorf("recovery without the right: got %v", err)
	}
}

// Another process finishes the operations of a crashed one, in the background.
func TestWorkerRecoversCrashedOwnersOperations(t *testing.T) {
	w := newFixture(t)
	url := w.serve(t, nil)
	crashed := open(t, url, token, nil)
	before := pawl.Request{Under: pawl.Key("before the call"), Caller: alice, Intent: credit{"A", "1.00"}}
	after := pawl.Request{Under: pawl.Key("after the call"), Caller: alice, Intent: credit{"lost", "2.00"}}
	if task, err := crashed.AdmitTask(t.Context(), before, false); err != nil || task.CallWithin != 0 {
		t.Fatalf("got %+v, %v", task, err)
	}
	task, err := crashed.AdmitTask(t.Context(), after, true)
	if err != nil || task.CallWithin == 0 {
		t.Fatalf("got %+v, %v", task, err)
	}
	_, _ = w.Perform(t.Context(), pawl.Call[credit]{OperationID: task.Operation.ID, Intent: credit{"lost", "2.00"}})
	if again, err := crashed.AdmitTask(t.Context(), after, true); !errors.Is(err, pawl.ErrRefused) ||
		again.Token != "" || again.Operation.ID != task.Operation.ID {
		t.Errorf("a second task for one operation: %+v, %v", again, err)
	}
	w.advance(time.Minute)

	var takeovers atomic.Int32
	survivor := open(t, url, workerToken, &client.Options{OnEvent: func(_ context.Context, e pawl.Event) {
		if e.Type == pawl.EventTakeover && e.Kind == "credit.create" && e.Err == nil {
			takeovers.Add(1)
		}
	}}, pawl.Handle(w))
	for result, r := range map[string]pawl.Request{"cr_alice": before, "cr_found": after} {
		op, err := survivor.Wait(t.Context(), r)
		if err != nil || op.Result != result || w.callCount(op.ID) != 1 {
			t.Errorf("%v: got %+v, %v after %d calls", r.Under, op, err, w.callCount(op.ID))
		}
	}
	if n := takeovers.Load(); n != 2 {
		t.Errorf("%d takeovers", n)
	}
	op, err := crashed.ReportTask(t.Context(), task.Operation.ID, task.Token, pawl.Succeeded("cr_found"))
	if err != nil || op.Status != pawl.StatusSucceeded || op.DuplicateSuspected {
		t.Errorf("a late report of the same: got %+v, %v", op, err)
	}
}

// slowTransport returns each response after a while.
type slowTransport time.Duration

func (s slowTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	response, err := http.DefaultTransport.RoundTrip(r)
	time.Sleep(time.Duration(s))
	return response, err
}

// A call permit that arrives too late isn't used [O5].
func TestLatePermitIsNotUsed(t *testing.T) {
	const within = 5 * time.Millisecond
	w := newFixture(t)
	var err error
	if w.store, err = memstore.New(&memstore.Options{Timings: timings.Timings{FirstCallWithin: within}}); err != nil {
		t.Fatal(err)
	}
	var eventErrs error
	c := open(t, w.serve(t, nil), token, &client.Options{
		Passive: true, HTTP: &http.Client{Transport: slowTransport(2 * within)},
		OnEvent: func(_ context.Context, e pawl.Event) { eventErrs = errors.Join(eventErrs, e.Err) },
	}, pawl.Handle(w))
	op, err := c.Execute(t.Context(), pawl.Request{Under: pawl.Key("k"), Caller: alice, Intent: credit{"A", "1.00"}})
	if !errors.Is(err, pawl.ErrPending) || op.Status != pawl.StatusAdmitted || w.callCount(op.ID) != 0 {
		t.Errorf("got %+v, %v after %d calls", op, err, w.callCount(op.ID))
	}
	if eventErrs == nil || !strings.Contains(eventErrs.Error(), "FirstCallWithin") {
		t.Errorf("the log says %v", eventErrs)
	}
}

func TestExecuteFunc(t *testing.T) {
	w := newFixture(t)
	c := open(t, w.serve(t, nil), token, nil)
	r := pawl.Request{Under: pawl.Key("k"), Caller: alice, Intent: credit{"A", "1.00"}}
	op, err := client.ExecuteFunc(t.Context(), c, r, w.Perform)
	if err != nil || op.Result != "cr_alice" {
		t.Errorf("got %+v, %v", op, err)
	}
	r.Under = pawl.Key("any")
	op, err = client.ExecuteFunc(t.Context(), c, r,
		func(_ context.Context, call pawl.Call[pawl.Intent]) (pawl.Outcome, error) {
			return pawl.Succeeded(call.Intent.Kind()), nil
		})
	if err != nil || op.Result != "credit.create" {
		t.Errorf("got %+v, %v", op, err)
	}
}

// faultyTransport breaks the first response to each path, after the server did its work.
type faultyTransport struct {
	seen sync.Map
	fail func(*http.Response) (*http.Response, error)
}

func (f *faultyTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	response, err := http.DefaultTransport.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	if _, seen := f.seen.LoadOrStore(r.URL.Path, true); seen {
		return response, nil
	}
	return f.fail(response)
}

func TestRetryAfterLostResponseStartsNothingTwice(t *testing.T) {
	for name, fail := range map[string]func(*http.Response) (*http.Response, error){
		"lost": func(r *http.Response) (*http.Response, error) {
			return nil, errors.Join(r.Body.Close(), errors.New("connection reset"))
		},
		"replaced by a proxy": func(r *http.Response) (*http.Response, error) {
			_ = r.Body.Close()
			answer := httptest.NewRecorder()
			answer.WriteHeader(http.StatusBadGateway)
			return answer.Result(), nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newFixture(t)
			c := open(t, w.serve(t, nil, pawl.Handle(w)), token,
				&client.Options{HTTP: &http.Client{Transport: &faultyTransport{fail: fail}}})
			grant, err := c.Issue(t.Context(), pawl.Approval{
				ID: "ticket-42", By: "bob", For: alice, Intent: credit{"A", "1.00"},
			})
			if err != nil {
				t.Fatal(err)
			}
			op, err := c.Execute(t.Context(), pawl.Request{Under: grant, Caller: alice})
			if err != nil || w.callCount(op.ID) != 1 {
				t.Errorf("got %+v, %v after %d calls", op, err, w.callCount(op.ID))
			}

			// If the response with a permit is lost, the owner releases the permit instead of requesting another [O5].
			worker := open(t, w.serve(t, nil), token,
				&client.Options{Passive: true, HTTP: &http.Client{Transport: &faultyTransport{fail: fail}}},
				pawl.Handle(w))
			r := pawl.Request{Under: pawl.Key("k"), Caller: alice, Intent: credit{"A", "1.00"}}
			if _, err := open(t, w.serve(t, nil), token, nil).AdmitTask(t.Context(), r, false); err != nil {
				t.Fatal(err)
			}
			for err = pawl.ErrPending; errors.Is(err, pawl.ErrPending); op, err = worker.Status(t.Context(), r) {
				w.advance(time.Minute)
				if err := worker.Recover(t.Context()); err != nil {
					t.Fatal(err)
				}
			}
			if err != nil || w.callCount(op.ID) != 1 {
				t.Errorf("recovered: got %+v, %v after %d calls", op, err, w.callCount(op.ID))
			}
		})
	}
}

// performOnly is a handler without Find.
type performOnly struct{ w *fixture }

func (p performOnly) Perform(ctx context.Context, call pawl.Call[credit]) (pawl.Outcome, error) {
	return p.w.Perform(ctx, call)
}

// No call was sent, so no operator has to determine the outcome.
func TestLostAdmissionNeedsNoOperator(t *testing.T) {
	w := newFixture(t)
	lost := func(r *http.Response) (*http.Response, error) {
		return nil, errors.Join(r.Body.Close(), errors.New("connection reset"))
	}
	c := open(t, w.serve(t, nil), token,
		&client.Options{Passive: true, HTTP: &http.Client{Transport: &faultyTransport{fail: lost}}},
		pawl.Handle(performOnly{w}))
	r := pawl.Request{Under: pawl.Key("k"), Caller: alice, Intent: credit{"A", "1.00"}}
	_, _ = c.Execute(t.Context(), r)
	op, err := c.Wait(t.Context(), r)
	if err != nil || w.callCount(op.ID) != 1 {
		t.Errorf("got %+v, %v after %d calls", op, err, w.callCount(op.ID))
	}
}

func TestServerErrors(t *testing.T) {
	r := pawl.Request{Under: pawl.Key("k"), Caller: alice, Intent: credit{"A", "1.00"}}
	w := newFixture(t)
	url := w.serve(t, nil)
	page := httptest.NewServer(http.NotFoundHandler())
	defer page.Close()
	closedURL := "http://" + porttest.Reserve(t)
	short, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	for _, c := range []struct {
		url, token string
		handlers   []pawl.Handler
		want       driver.Class
		text       string
	}{
		{url, "wrong-0123456789abcdef", nil, pawl.ErrRefused, "bearer token"},
		{page.URL, token, nil, pawl.ErrMisconfigured, page.URL},
		{closedURL, token, nil, pawl.ErrUnavailable, closedURL},
		{closedURL, token, []pawl.Handler{pawl.Handle(w)}, pawl.ErrNotConfirmed, "can still run"},
	} {
		ctx := t.Context()
		if c.url == closedURL { // the timeout only ends the retries, so it may expire at any time
			ctx = short
		}
		_, err := open(t, c.url, c.token, &client.Options{Passive: true}, c.handlers...).Execute(ctx, r)
		if driver.ClassOf(err) != c.want || !strings.Contains(err.Error(), c.text) ||
			strings.Contains(err.Error(), "0123456789abcdef") {
			t.Errorf("got %q %v, want %q", driver.ClassOf(err), err, c.want)
		}
	}
	c := open(t, url, token, nil)
	if err := c.Close(); err != nil {
		t.Error(err)
	}
	if _, err := client.ExecuteFunc(t.Context(), c, r, w.Perform); !errors.Is(err, pawl.ErrNotConfirmed) {
		t.Errorf("after Close: %v", err)
	}
}

type withPrecheck struct{ *fixture }

func (withPrecheck) Precheck(context.Context, pawl.Call[credit]) error { return nil }

func TestOpen_RejectsInvalidArguments(t *testing.T) {
	w := newFixture(t)
	for name, open := range map[string]func() (*client.Client, error){
		"no scheme":  func() (*client.Client, error) { return client.Open("pawl.example.com", token, nil) },
		"two tokens": func() (*client.Client, error) { return client.Open("http://x", token+"\n"+token+"\n", nil) },
		"two handlers": func() (*client.Client, error) {
			return client.Open("http://x", token, nil, pawl.Handle(w), pawl.Handle(w))
		},
		"negative concurrency": func() (*client.Client, error) {
			return client.Open("http://x", token, &client.Options{Concurrency: -1})
		},
		"too much concurrency": func() (*client.Client, error) {
			return client.Open("http://x", token, &client.Options{Concurrency: 1001})
		},
		"a precheck": func() (*client.Client, error) {
			return client.Open("http://x", token, nil, pawl.Handle(withPrecheck{w}))
		},
		"nil": func() (*client.Client, error) {
			return client.Open("http://x", token, nil, pawl.Handle((*fixture)(nil)))
		},
	} {
		if _, err := open(); !errors.Is(err, pawl.ErrMisconfigured) {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

func TestOperatorMethodsMatchPackageAdmin(t *testing.T) {
	w := newFixture(t)
	c := open(t, w.serve(t, nil, pawl.Handle(w)), token, nil)
	ctx := t.Context()
	for _, account := range []string{"A", "binary", "panics"} {
		_, _ = c.Execute(ctx, pawl.Request{Under: pawl.Key(account), Caller: alice, Intent: credit{account, "1.00"}})
	}
	for _, f := range []admin.Filter{
		{}, {Limit: 2}, {Statuses: []string{"unknown"}}, {Statuses: []string{}}, {Kinds: []string{}}, {Kinds: []string{"mail.send"}}, {StalledFor: time.Hour},
	} {
		want, wantNext, err := admin.List(ctx, w.store, f)
		if err != nil {
			t.Fatal(err)
		}
		got, next, err := c.Operations(ctx, f)
		if err != nil || next != wantNext {
			t.Errorf("%+v: got the cursor %q, %v", f, next, err)
		}
		if diff := cmp.Diff(want, got, cmpopts.EquateEmpty()); diff != "" {
			t.Errorf("%+v (-want +got):\n%s", f, diff)
		}
	}
	unknown, _, err := c.Operations(ctx, admin.Filter{Statuses: []string{"unknown"}})
	if err != nil || len(unknown) != 1 {
		t.Fatalf("got %v, %v", unknown, err)
	}
	id, resolution := unknown[0].ID, admin.Resolution{Succeeded: true, Result: "cr_9", By: "carol", Reason: "found it"}
	resolved, err := c.Resolve(ctx, id, resolution)
	if err != nil || resolved.Status != "succeeded" || resolved.SettledBy != "carol" || resolved.Result != "cr_9" {
		t.Errorf("got %+v, %v", resolved, err)
	}
	if _, err := c.Resolve(ctx, id, resolution); !errors.Is(err, pawl.ErrRefused) ||
		driver.HTTPStatus(err) != http.StatusConflict {
		t.Errorf("resolved again: %v", err)
	}
	want, wantEvents, err := admin.History(ctx, w.store, id)
	if err != nil {
		t.Fatal(err)
	}
	got, events, err := c.History(ctx, id)
	if diff := cmp.Diff(want, got) + cmp.Diff(wantEvents, events); err != nil || diff != "" {
		t.Errorf("%v (-want +got):\n%s", err, diff)
	}
}

// A success exists only in this process's memory, so its report is retried after any error that may be temporary, even
// while the client closes.
func TestOutcomeReportIsRetried(t *testing.T) {
	for name, status := range map[string]int{
		"an expired token": http.StatusUnauthorized, "a proxy's error": http.StatusNotFound, "an internal error": http.StatusInternalServerError,
		"closing": http.StatusBadGateway,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newFixture(t)
			c := open(t, w.serve(t, nil), token,
				&client.Options{HTTP: &http.Client{Transport: &failFirstReport{status: status}}})
			var closing sync.WaitGroup
			r := pawl.Request{Under: pawl.Key("k"), Caller: alice, Intent: credit{"A", "1.00"}}
			_, _ = client.ExecuteFunc(t.Context(), c, r,
				func(ctx context.Context, call pawl.Call[credit]) (pawl.Outcome, error) {
					if name == "closing" {
						closing.Go(func() { _ = c.Close() })
						time.Sleep(50 * time.Millisecond)
					}
					return w.Perform(ctx, call)
				})
			closing.Wait()
			op, err := open(t, w.serve(t, nil), token, nil).Wait(t.Context(), r)
			if err != nil || op.Result != "cr_alice" {
				t.Errorf("got %+v, %v", op, err)
			}
		})
	}
}

// failFirstReport responds to the first report with a status, and doesn't forward it to the server.
type failFirstReport struct {
	status int
	seen   atomic.Bool
}

func (f *failFirstReport) RoundTrip(r *http.Request) (*http.Response, error) {
	if !strings.HasSuffix(r.URL.Path, "/report") || f.seen.Swap(true) {
		return http.DefaultTransport.RoundTrip(r)
	}
	answer := httptest.NewRecorder()
	answer.WriteHeader(f.status)
	return answer.Result(), nil
}
