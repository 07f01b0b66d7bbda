package client_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/client"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/service"
)

// lossyTransport loses the first responses to each call whose path ends with one of the suffixes.
type lossyTransport struct {
	mu   sync.Mutex
	left map[string]int
}

func (l *lossyTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	response, err := http.DefaultTransport.RoundTrip(r)
	l.mu.Lock()
	defer l.mu.Unlock()
	for suffix, left := range l.left {
		if err == nil && left > 0 && strings.HasSuffix(r.URL.Path, suffix) {
			l.left[suffix]--
			return nil, errors.Join(response.Body.Close(), errors.New("connection reset"))
		}
	}
	return response, err
}

// The same owner continues, with or without Find, and no recovery is needed [G1, G3].
func TestOwnerContinuesAfterLostPermitResponse(t *testing.T) {
	for name, handler := range map[string]func(*fixture) pawl.Handler{
		"with Find":    func(w *fixture) pawl.Handler { return pawl.Handle(w) },
		"without Find": func(w *fixture) pawl.Handler { return pawl.Handle(performOnly{w}) },
	} {
		t.Run(name, func(t *testing.T) {
			w := newFixture(t)
			lossy := &http.Client{Transport: &lossyTransport{left: map[string]int{"/tasks": 2, "/confirm": 3}}}
			c := open(t, w.serve(t, nil), token, &client.Options{Passive: true, HTTP: lossy}, handler(w))
			r := pawl.Request{Under: pawl.Key("k"), Caller: alice, Intent: credit{"A", "1.00"}}
			_, _ = c.Execute(t.Context(), r)
			op, err := c.Wait(t.Context(), r)
			page, _ := w.store.Operations(t.Context(), driver.Filter{})
			if row := page.Items[0]; err != nil || w.callCount(op.ID) != 1 || row.Permits != 1 || row.Takeovers != 0 {
				t.Errorf("got %v after %d calls, and the row %+v", err, w.callCount(op.ID), row)
			}
		})
	}
}

// failingFinder is a provider whose lookups fail until it is repaired.
type failingFinder struct {
	*fixture
	repaired *atomic.Bool
}

func (p failingFinder) Find(ctx context.Context, c pawl.Call[credit]) (credit, pawl.Outcome, error) {
	if !p.repaired.Load() {
		return credit{}, pawl.Outcome{}, errors.New("401")
	}
	return p.fixture.Find(ctx, c)
}

func TestLookupsAfterTheCallWindow(t *testing.T) { // [G5]
	w := newFixture(t)
	url, provider := w.serve(t, nil), failingFinder{fixture: w, repaired: new(atomic.Bool)}
	r := pawl.Request{Under: pawl.Key("k"), Caller: alice, Intent: credit{"lost", "1.00"}}
	_, _ = open(t, url, token, &client.Options{Passive: true}, pawl.Handle(provider)).Execute(t.Context(), r)
	for _, want := range []pawl.Status{pawl.StatusUnknown, pawl.StatusNeedsReconciliation, pawl.StatusSucceeded} {
		w.advance(6 * time.Minute)
		provider.repaired.Store(want == pawl.StatusSucceeded)
		scheduled := open(t, url, token, &client.Options{Passive: true}, pawl.Handle(provider))
		if err := scheduled.Recover(t.Context()); err != nil {
			t.Fatal(err)
		}
		if op, _ := scheduled.Status(t.Context(), r); op.Status != want || w.callCount(op.ID) != 1 {
			t.Fatalf("got %s (%s) after %d calls, want %s", op.Status, op.Reason, w.callCount(op.ID), want)
		}
	}
}

type letter struct{ To string }

func (letter) Kind() string { return "letter.send" }

// hangingProvider is a provider that responds only after the test.
type hangingProvider struct {
	running *atomic.Int32
	end     <-chan struct{}
}

func (p hangingProvider) Perform(context.Context, pawl.Call[letter]) (pawl.Outcome, error) {
	p.running.Add(1)
	<-p.end
	return pawl.Succeeded(""), nil
}

func TestHangingKindDoesNotBlockOtherKinds(t *testing.T) { // [G4]
	w := newFixture(t)
	url, r := w.serve(t, nil), pawl.Request{Under: pawl.Key("k"), Caller: alice, Intent: credit{"A", "1.00"}}
	crashed := open(t, url, token, nil)
	for i := range 50 {
		if _, err := crashed.AdmitTask(t.Context(),
			pawl.Request{Under: pawl.Key(fmt.Sprint(i)), Caller: alice, Intent: letter{}}, false); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := crashed.AdmitTask(t.Context(), r, false); err != nil {
		t.Fatal(err)
	}
	w.advance(time.Minute)
	mailer := hangingProvider{running: new(atomic.Int32), end: t.Context().Done()}
	survivor := open(t, url, workerToken, nil, pawl.Handle(w), pawl.Handle(mailer))
	if op, err := survivor.Wait(t.Context(), r); err != nil || mailer.running.Load() > 16 {
		t.Errorf("got %+v, %v, while %d letters hang", op, err, mailer.running.Load())
	}
}

// transport is an http.RoundTripper.
type transport func(*http.Request) (*http.Response, error)

func (f transport) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// A proxy's own error doesn't prove that the server created no operation [G3].
func TestProxyErrorDoesNotLoseTheAdmission(t *testing.T) {
	for _, status := range []int{http.StatusRequestTimeout, http.StatusInternalServerError, http.StatusGatewayTimeout} {
		w := newFixture(t)
		first := &faultyTransport{fail: func(r *http.Response) (*http.Response, error) {
			page := httptest.NewRecorder()
			page.WriteHeader(status)
			return page.Result(), r.Body.Close()
		}}
		c := open(t, w.serve(t, nil), token,
			&client.Options{Passive: true, HTTP: &http.Client{Transport: first}}, pawl.Handle(w))
		r := pawl.Request{Under: pawl.Key("k"), Caller: alice, Intent: credit{"A", "1.00"}}
		if op, err := c.Execute(t.Context(), r); w.callCount(op.ID) == 0 && !errors.Is(err, pawl.ErrPending) {
			t.Fatalf("after %d: got %v", status, err)
		}
		if op, err := open(t, w.serve(t, nil), token, nil).Wait(t.Context(), r); err != nil || w.callCount(op.ID) != 1 {
			t.Errorf("after %d: got %v after %d calls", status, err, w.callCount(op.ID))
		}
	}
}

// Recovery doesn't have the function, so the original request reacquires the task [G3].
func TestFunctionRunsAfterItsLeaseEnded(t *testing.T) {
	w := newFixture(t)
	var delayed atomic.Bool
	delaying := transport(func(r *http.Request) (*http.Response, error) {
		response, err := http.DefaultTransport.RoundTrip(r)
		if err == nil && strings.HasSuffix(r.URL.Path, "/confirm") && !delayed.Swap(true) {
			w.advance(time.Minute)
			return nil, errors.Join(response.Body.Close(), errors.New("connection reset"))
		}
		return response, err
	})
	c := open(t, w.serve(t, nil), token, &client.Options{HTTP: &http.Client{Transport: delaying}})
	r := pawl.Request{Under: pawl.Key("k"), Caller: alice, Intent: credit{"A", "1.00"}}
	_, _ = client.ExecuteFunc(t.Context(), c, r, w.Perform)
	if op, err := c.Wait(t.Context(), r); err != nil || w.callCount(op.ID) != 1 {
		t.Errorf("got %+v, %v after %d calls", op, err, w.callCount(op.ID))
	}
}

// After an outage that outlasts the lease, "not sent" must arrive before the client's own recovery takes over [G3].
func TestRecoveryWaitsForItsOwnProcess(t *testing.T) {
	for lost, handler := range map[string]func(*fixture) pawl.Handler{
		"tasks":   func(w *fixture) pawl.Handler { return pawl.Handle(w) }, // with Find, admission includes the permit
		"confirm": func(w *fixture) pawl.Handler { return pawl.Handle(performOnly{w}) },
	} {
		t.Run(lost, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newFixture(t)
				network := outageAfter(lost, w.api(t, service.Credential{Rights: service.AllRights()}))
				c := open(t, "http://pawl.example.com", token,
					&client.Options{HTTP: &http.Client{Transport: network}}, handler(w))
				r := pawl.Request{Under: pawl.Key("k"), Caller: alice, Intent: credit{"A", "1.00"}}
				_, _ = c.Execute(t.Context(), r)
				time.Sleep(4 * time.Minute)
				if op, err := c.Status(t.Context(), r); err != nil || w.callCount(op.ID) != 1 {
					t.Errorf("got %s (%s) after %d calls", op.Status, op.Reason, w.callCount(op.ID))
				}
			})
		})
	}
}

// outageAfter loses the response to the first call with a name, and then reaches no server for two minutes.
func outageAfter(lost string, server http.Handler) transport {
	begun := time.Now()
	return func(r *http.Request) (*http.Response, error) {
		call, outage := path.Base(r.URL.Path), 2*time.Minute
		if call == "report" { // recovery would get through first
			outage += 10 * time.Second
		}
		elapsed := time.Since(begun)
		if elapsed > 0 && elapsed < outage {
			return nil, errors.New("no route")
		}
		response := httptest.NewRecorder()
		server.ServeHTTP(response, r)
		if elapsed == 0 && call == lost {
			return nil, errors.New("connection reset")
		}
		return response.Result(), nil
	}
}

// A credential whose new work is rejected still gets the task that holds its call permit [G2, G3].
func TestLostAdmissionUnderOverload(t *testing.T) {
	for name, outage := range map[string]time.Duration{
		"while its caller waits": 0, "after its caller left": 15 * time.Second,
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newFixture(t)
				server := w.api(t, service.Credential{Rights: service.AllRights(), Rate: 1})
				begun := time.Now()
				network := transport(func(r *http.Request) (*http.Response, error) {
					elapsed := time.Since(begun)
					if elapsed > 0 && elapsed < outage {
						return nil, errors.New("no route")
					}
					if elapsed > 0 { // other requests of this credential use its quota up
						other := httptest.NewRequest(http.MethodGet, "/v1/operations", nil)
						other.Header = r.Header
						server.ServeHTTP(httptest.NewRecorder(), other)
					}
					response := httptest.NewRecorder()
					server.ServeHTTP(response, r)
					if elapsed == 0 {
						return nil, errors.New("connection reset")
					}
					return response.Result(), nil
				})
				options := &client.Options{Passive: true, HTTP: &http.Client{Transport: network}}
				c := open(t, "http://pawl.example.com", token, options, pawl.Handle(w))
				_, _ = c.Execute(t.Context(), pawl.Request{
					Under: pawl.Key("k"), Caller: alice, Intent: credit{"A", "1.00"},
				})
				time.Sleep(30 * time.Second)
				page, err := w.store.Operations(t.Context(), driver.Filter{})
				if err != nil || len(page.Items) != 1 {
					t.Fatalf("got %d operations, and the error %v", len(page.Items), err)
				}
				if row := page.Items[0]; row.Status != driver.Succeeded || w.callCount(row.ID.String()) != 1 {
					t.Errorf("got %s after %d calls", row.Status, w.callCount(row.ID.String()))
				}
			})
		})
	}
}

// TestLostAdmissionAndAnotherError: an error that isn't about the operation doesn't end the search for its task [G3].
func TestLostAdmissionAndAnotherError(t *testing.T) {
	for _, status := range []int{http.StatusUnauthorized, http.StatusNotFound, http.StatusFound} {
		synctest.Test(t, func(t *testing.T) {
			w := newFixture(t)
			server := w.api(t, service.Credential{Rights: service.AllRights()})
			begun := time.Now()
			network := transport(func(r *http.Request) (*http.Response, error) {
				response, elapsed := httptest.NewRecorder(), time.Since(begun)
				if elapsed > 0 && elapsed < 5*time.Second { // a proxy in a deployment
					response.WriteHeader(status)
					return response.Result(), nil
				}
				server.ServeHTTP(response, r)
				if elapsed == 0 {
					return nil, errors.New("connection reset")
				}
				return response.Result(), nil
			})
			options := &client.Options{Passive: true, HTTP: &http.Client{Transport: network}}
			c := open(t, "http://pawl.example.com", token, options, pawl.Handle(w))
			r := pawl.Request{Under: pawl.Key("k"), Caller: alice, Intent: credit{"A", "1.00"}}
			if _, err := c.Execute(t.Context(), r); driver.ClassOf(err) != pawl.ErrNotConfirmed {
				t.Errorf("after %d: got %v, although the action can still run", status, err)
			}
			time.Sleep(10 * time.Second)
			if op, err := c.Status(t.Context(), r); err != nil || w.callCount(op.ID) != 1 {
				t.Errorf("after %d: got %v after %d calls", status, err, w.callCount(op.ID))
			}
		})
	}
}

// Whenever Close is called, an outcome that only this process has reaches a server that has recovered [E7].
func TestCloseReportsOnceMore(t *testing.T) {
	for outage := time.Second; outage < 30*time.Second; outage += 500 * time.Millisecond {
		synctest.Test(t, func(t *testing.T) {
			w := newFixture(t)
			server := w.api(t, service.Credential{Rights: service.AllRights()})
			begun := time.Now()
			network := transport(func(r *http.Request) (*http.Response, error) {
				if path.Base(r.URL.Path) == "report" && time.Since(begun) < outage {
					return nil, errors.New("no route")
				}
				response := httptest.NewRecorder()
				server.ServeHTTP(response, r)
				return response.Result(), nil
			})
			options := &client.Options{Passive: true, HTTP: &http.Client{Transport: network}}
			c := open(t, "http://pawl.example.com", token, options, pawl.Handle(w))
			ctx, cancel := context.WithTimeout(t.Context(), time.Second/2)
			defer cancel()
			_, _ = c.Execute(ctx, pawl.Request{Under: pawl.Key("k"), Caller: alice, Intent: credit{"A", "1.00"}})
			time.Sleep(outage - time.Since(begun))
			if err := c.Close(); err != nil {
				t.Fatal(err)
			}
			page, err := w.store.Operations(t.Context(), driver.Filter{})
			if err != nil || page.Items[0].Status != driver.Succeeded {
				t.Errorf("after an outage of %v: got %v, %v", outage, page.Items[0].Status, err)
			}
		})
	}
}

// A fiveSecondProvider takes five seconds for each call.
type fiveSecondProvider struct{ *fixture }

func (p fiveSecondProvider) Perform(ctx context.Context, c pawl.Call[credit]) (pawl.Outcome, error) {
	time.Sleep(5 * time.Second)
	return p.fixture.Perform(ctx, c)
}

// The server has already given the tasks to this client, so nobody else could run them until their leases have expired.
// One after the other, they would outlast those leases [E7].
func TestCloseRunsTasksThatAreStillArriving(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newFixture(t)
		server := w.api(t, service.Credential{Rights: service.AllRights()})
		taken := make(chan struct{})
		network := transport(func(r *http.Request) (*http.Response, error) {
			response := httptest.NewRecorder()
			server.ServeHTTP(response, r)
			if path.Base(r.URL.Path) == "recover" && strings.Contains(response.Body.String(), `"token"`) {
				close(taken)
				time.Sleep(time.Second)
			}
			if err := r.Context().Err(); err != nil {
				return nil, err
			}
			return response.Result(), nil
		})
		options := &client.Options{HTTP: &http.Client{Transport: network}}
		crashed := open(t, "http://pawl.example.com", token, options)
		var backlog []pawl.Request
		for i := range 16 {
			r := pawl.Request{Under: pawl.Key(fmt.Sprint("k", i)), Caller: alice, Intent: credit{"A", "1.00"}}
			must.Value(crashed.AdmitTask(t.Context(), r, false))
			backlog = append(backlog, r)
		}

		worker := open(t, "http://pawl.example.com", token, options, pawl.Handle(fiveSecondProvider{w}))
		<-taken
		must.Succeed(t, worker.Close())
		for _, r := range backlog {
			if op, err := crashed.Status(t.Context(), r); err != nil {
				t.Errorf("after Close, an operation is %s: %v", op.Status, err)
			}
		}
	})
}

func TestCloseCancelsAPollThatHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		polling := make(chan struct{})
		var cause error
		network := transport(func(r *http.Request) (*http.Response, error) {
			close(polling)
			<-r.Context().Done()
			cause = r.Context().Err()
			return nil, cause
		})
		options := &client.Options{HTTP: &http.Client{Transport: network}}
		worker := open(t, "http://pawl.example.com", token, options, pawl.Handle(newFixture(t)))
		<-polling
		must.Succeed(t, worker.Close())
		if !errors.Is(cause, context.Canceled) {
			t.Errorf("the poll has ended with %v, so Close has waited for its timeout", cause)
		}
	})
}

// api returns a server without a network, for tests with a simulated clock.
func (w *fixture) api(t *testing.T, c service.Credential) *service.API {
	gate, err := pawl.New(t.Context(), w.store, &pawl.Config{Passive: true, Logger: nopLogger()})
	if err != nil {
		t.Fatal(err)
	}
	tokens := service.Tokens{service.HashToken(token): c}
	server, err := service.New(t.Context(), gate, tokens.Authenticate, &service.Options{Logger: nopLogger()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(server.Stop)
	return server
}
