package service_test

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/client"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/memstore"
	"github.com/pawl-go/pawl/service"
)

// A team is instances and workers on one store, on synctest's clock. That clock stands still while anything can run, so
// an action that has run after synctest.Wait needed no timer.
type team struct {
	*testing.T
	store     countingStore
	performed atomic.Int64
}

// countingStore counts the calls with which an instance looks for work.
type countingStore struct {
	*memstore.Store
	lists, takeovers *atomic.Int64
}

func (s countingStore) Requests(ctx context.Context, f driver.RequestFilter) (driver.Page[driver.Known], error) {
	s.lists.Add(1)
	return s.Store.Requests(ctx, f)
}

func (s countingStore) TakeOver(
	ctx context.Context, due driver.Stalled, decide driver.Decision,
) ([]driver.Operation, error) {
	s.takeovers.Add(1)
	return s.Store.TakeOver(ctx, due, decide)
}

func withTeam(t *testing.T, test func(*team)) {
	synctest.Test(t, func(t *testing.T) {
		store := countingStore{
			Store: must.Value(memstore.New(nil)), lists: new(atomic.Int64), takeovers: new(atomic.Int64),
		}
		test(&team{T: t, store: store})
	})
}

func (w *team) Perform(context.Context, pawl.Call[credit]) (pawl.Outcome, error) {
	w.performed.Add(1)
	return pawl.Succeeded("cr_1"), nil
}

type teamInstance struct {
	gate *pawl.Gate
	desk *approvals.Desk
	api  *service.API
}

// RoundTrip serves a worker's request without a network, which synctest couldn't wait for.
func (i teamInstance) RoundTrip(r *http.Request) (*http.Response, error) {
	response := httptest.NewRecorder()
	i.api.ServeHTTP(response, r)
	if err := r.Context().Err(); err != nil {
		return nil, err
	}
	return response.Result(), nil
}

// startInstance has two rules, of which only that for small credits can start its actions at once.
func (w *team) startInstance(startAtOnce bool, handlers ...pawl.Handler) teamInstance {
	logger := slog.New(slog.DiscardHandler)
	gate := must.Value(pawl.New(w.Context(), w.store, &pawl.Config{Logger: logger}, handlers...))
	w.Cleanup(func() { must.Succeed(w, gate.Close()) })
	desk := must.Value(approvals.New(w.Context(), gate,
		approvals.Rule{Kind: credit{}.Kind(), UpTo: "100", StartAtOnce: startAtOnce},
		approvals.Rule{Kind: credit{}.Kind()}))
	tokens := service.Tokens{
		service.HashToken(rootToken):   {Rights: service.AllRights()},
		service.HashToken(scopedToken): {Rights: service.AllRights(), Limits: pawl.Limits{Tenants: []string{"other"}}},
	}
	api := must.Value(service.New(w.Context(), gate, tokens.Authenticate,
		&service.Options{Approvals: desk, Logger: logger}))
	w.Cleanup(api.Stop)
	return teamInstance{gate: gate, desk: desk, api: api}
}

func (w *team) startWorkers(i teamInstance, token string, count int) {
	options := &client.Options{HTTP: &http.Client{Transport: i}, Logger: slog.New(slog.DiscardHandler)}
	for range count {
		worker := must.Value(client.Open("http://localhost", token, options, pawl.Handle(w)))
		w.Cleanup(func() { must.Succeed(w, worker.Close()) })
	}
}

func (w *team) advance(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func creditRequest(id, amount string) approvals.Request {
	return approvals.Request{ID: id, For: pawl.Caller{Principal: "alice"}, Intent: credit{Account: id, Amount: amount}}
}

// approve requests a credit on one instance, and approves it on another.
func (w *team) approve(requestOn, approveOn teamInstance, id, amount string) {
	_, _ = requestOn.desk.Ask(w.Context(), creditRequest(id, amount)) // it is pending
	bob := pawl.Caller{Principal: "bob"}
	must.Value(approveOn.desk.Approve(w.Context(), bob, must.Value(approveOn.desk.Get(w.Context(), bob, id)).Seen, ""))
}

func (w *team) wantPerformed(when string, after time.Duration, want int64) {
	w.Helper()
	w.advance(after)
	if got := w.performed.Load(); got != want {
		w.Errorf("%s: %d actions have run, want %d", when, got, want)
	}
}

func TestApprovalStartsTheActionAtOnce(t *testing.T) { // [Q18]
	for name, start := range map[string]func(*team) teamInstance{
		"a handler": func(w *team) teamInstance { return w.startInstance(true, pawl.Handle(w)) },
		"workers": func(w *team) teamInstance {
			i := w.startInstance(true)
			w.startWorkers(i, scopedToken, 5) // they can't run the action, so waking one of them would delay it
			w.startWorkers(i, rootToken, 2)
			return i
		},
	} {
		t.Run(name, func(t *testing.T) {
			withTeam(t, func(w *team) {
				own, other := start(w), w.startInstance(false)
				w.advance(3*time.Second + time.Millisecond)
				w.approve(other, own, "same", "5")
				w.wantPerformed("approved on the same instance", 0, 1)
				w.advance(300 * time.Millisecond)
				w.approve(own, other, "other", "5")
				w.wantPerformed("approved on another instance", 200*time.Millisecond, 2)

				w.approve(own, own, "large", "500")
				w.wantPerformed("during the head start of another rule", 1900*time.Millisecond, 2)
				w.wantPerformed("after the head start", 3*time.Second, 3)
			})
		})
	}
}

func TestWaitingRequesterGetsTheOutcomeOfAnActionThatStartsAtOnce(t *testing.T) { // [Q18]
	withTeam(t, func(w *team) {
		worker, requester := w.startInstance(true, pawl.Handle(w)), w.startInstance(false, pawl.Handle(w))
		r := creditRequest("ticket", "5")
		r.Wait = time.Minute
		go func() {
			time.Sleep(1500 * time.Millisecond)
			w.approve(requester, worker, r.ID, "5")
		}()
		grant := must.Value(requester.desk.Ask(w.Context(), r))
		w.wantPerformed("before the requester executes the grant", 0, 1)
		op, err := requester.gate.Execute(w.Context(), pawl.Request{Under: grant, Caller: r.For, Intent: r.Intent})
		if err != nil || op.Result != "cr_1" {
			t.Errorf("the requester got %+v, %v", op, err)
		}
		w.wantPerformed("afterward", time.Minute, 1)
	})
}

func TestWorkerWithShortPollsIsWokenForRecovery(t *testing.T) { // [Q18]
	withTeam(t, func(w *team) {
		i := w.startInstance(true)
		ready := 0
		for range 10 {
			r := httptest.NewRequestWithContext(w.Context(), "GET", "/v1/tasks/ready?kind=credit.create&wait=1s", nil)
			r.Header.Set("Authorization", "Bearer "+rootToken)
			response := httptest.NewRecorder()
			i.api.ServeHTTP(response, r)
			ready += strings.Count(response.Body.String(), `"ready":true`)
			w.advance(0)
		}
		if ready < 3 || ready > 5 {
			t.Errorf("%d of 10 polls were told to look for stalled operations", ready)
		}
	})
}

func TestIdleWorkersShareTheirSearchForWork(t *testing.T) { // [Q18]
	const workers, seconds = 50, 60
	for startAtOnce, want := range map[bool]struct{ lists, takeovers int64 }{
		false: {lists: workers * seconds / 2, takeovers: workers * seconds / 2},
		true:  {lists: 6 * seconds, takeovers: seconds / 2},
	} {
		t.Run(fmt.Sprint(startAtOnce), func(t *testing.T) {
			withTeam(t, func(w *team) {
				w.startWorkers(w.startInstance(startAtOnce), rootToken, workers)
				w.advance(3 * time.Second)
				w.store.lists.Store(0)
				w.store.takeovers.Store(0)
				w.advance(seconds * time.Second)
				lists, takeovers := w.store.lists.Load(), w.store.takeovers.Load()
				if lists > want.lists || takeovers > want.takeovers || takeovers < seconds/3 {
					t.Errorf("%d lists and %d takeovers; the limits are %+v", lists, takeovers, want)
				}
			})
		})
	}
}
