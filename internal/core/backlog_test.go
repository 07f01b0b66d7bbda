package core_test

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/core"
	"github.com/pawl-go/pawl/internal/desk"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/memstore"
	"github.com/pawl-go/pawl/storetest"
)

type ticket struct{ Number int }

func (ticket) Kind() string { return "ticket.close" }

// backlog is a store with many requests, and a handler that notes the order of its calls.
type backlog struct {
	*memstore.Store
	t     *testing.T
	clock *storetest.Clock
	gate  *pawl.Gate
	desk  *approvals.Desk

	requestsRead atomic.Int64
	mu           sync.Mutex
	performed    []int
}

func (b *backlog) Requests(ctx context.Context, f driver.RequestFilter) (driver.Page[driver.Known], error) {
	page, err := b.Store.Requests(ctx, f)
	b.requestsRead.Add(int64(len(page.Items)))
	return page, err
}

// Operations fails for a filter that would make a real store read the whole history.
func (b *backlog) Operations(ctx context.Context, f driver.Filter) (driver.Page[driver.Operation], error) {
	if (f.Statuses != nil || f.Kinds != nil || f.Tenants != nil) && !rules.SelectsOnlyUnsettled(f) {
		b.t.Errorf("the store got the filter %+v", f)
	}
	return b.Store.Operations(ctx, f)
}

type ticketCloser struct{ backlog *backlog }

func (c ticketCloser) Perform(_ context.Context, call pawl.Call[ticket]) (pawl.Outcome, error) {
	b := c.backlog
	b.mu.Lock()
	defer b.mu.Unlock()
	b.performed = append(b.performed, call.Intent.Number)
	return pawl.Succeeded("closed"), nil
}

func newBacklog(t *testing.T, rule approvals.Rule) *backlog {
	b := &backlog{t: t, clock: &storetest.Clock{}}
	var err error
	b.Store, err = memstore.New(&memstore.Options{Now: b.clock.Now})
	must.Succeed(b.t, err)
	config := &pawl.Config{Passive: true, Logger: slog.New(slog.DiscardHandler)}
	b.gate, err = pawl.New(t.Context(), b, config, pawl.Handle(ticketCloser{b}))
	must.Succeed(b.t, err)
	t.Cleanup(func() { _ = b.gate.Close() })
	rule.Kind = ticket{}.Kind()
	b.desk, err = approvals.New(t.Context(), b.gate, rule)
	must.Succeed(b.t, err)
	return b
}

// submit creates the requests numbered from through to-1, a tenth of a second apart.
func (b *backlog) submit(tenant string, from, to int) {
	for n := from; n < to; n++ {
		r := approvals.Request{
			ID: fmt.Sprint(n), For: pawl.Caller{Principal: "alice", Tenant: tenant}, Intent: ticket{n},
		}
		if _, err := b.desk.Ask(b.t.Context(), r); driver.ClassOf(err) != driver.ErrPending {
			must.Succeed(b.t, err)
		}
		b.clock.Advance(time.Second / 10)
	}
}

// newServer returns a gate that starts nothing itself, and leaves approved actions to workers. The caller closes it.
func (b *backlog) newServer() taskGate {
	return must.Value(newTaskGate(b.t.Context(), b, core.Config{Passive: true, Quiet: true}, nil))
}

func TestOldestApprovedActionsStartFirst(t *testing.T) { // [Q9]
	const approved = 1000
	b := newBacklog(t, approvals.Rule{Free: true})
	b.submit("", 0, approved)
	must.Succeed(b.t, b.gate.Recover(t.Context()))
	if len(b.performed) != approved {
		t.Fatalf("%d of %d actions ran", len(b.performed), approved)
	}
	for position, n := range b.performed {
		if n >= position+16 { // that many run at the same time
			t.Fatalf("the action %d started at the position %d", n, position)
		}
	}
	if read := b.requestsRead.Load(); read > 25*approved {
		t.Errorf("%d requests were read to start %d actions", read, approved)
	}
}

func TestBurstReadsEachRequestAFewTimes(t *testing.T) {
	for approved, maxReadsEach := range map[int]int{100: 1, 500: 3, 3000: 10} {
		b := newBacklog(t, approvals.Rule{Free: true, StartWithin: time.Hour})
		b.submit("", 0, approved)
		b.clock.Advance(time.Minute)
		server := b.newServer()
		defer server.Close()
		for started := 0; started < approved; {
			limit := min(core.DefaultSlots, approved-started)
			tasks := must.Value(server.RecoverTasks(t.Context(), []string{ticket{}.Kind()}, "worker", limit))
			if len(tasks) != limit {
				t.Fatalf("after %d of %d actions, a poll returned %d tasks", started, approved, len(tasks))
			}
			started += limit
		}
		if read := int(b.requestsRead.Load()); read > maxReadsEach*approved {
			t.Errorf("%d requests were read to start %d actions", read, approved)
		}
	}
}

func TestWorkersGetTheOldestActionsThatNobodyHasStarted(t *testing.T) { // [Q9]
	b := newBacklog(t, approvals.Rule{Free: true})
	b.submit("", 0, 300)
	b.clock.Advance(time.Minute)
	var servers [2]taskGate
	for i := range servers {
		servers[i] = b.newServer()
		defer servers[i].Close()
	}
	for n := range 20 { // each server has read ahead to the actions that the other one then admits
		tasks, err := servers[n%2].RecoverTasks(t.Context(), []string{ticket{}.Kind()}, "worker", 1)
		must.Succeed(b.t, err)
		if len(tasks) != 1 || tasks[0].Operation.Use.Name != fmt.Sprint(n) {
			t.Fatalf("poll %d returned %d tasks, want only the action %d", n, len(tasks), n)
		}
	}
}

func TestNotificationOfPendingRequestOvertakesTheHistory(t *testing.T) {
	b := newBacklog(t, approvals.Rule{AnswerWithin: time.Second})
	b.submit("", 0, 200)
	b.clock.Advance(time.Hour)
	b.submit("", 200, 201)
	taken, _, err := desk.OutboxOf(b).Take(t.Context(),
		desk.Subscription{Events: []string{driver.EventRequestWaiting}}, 16, time.Minute)
	must.Succeed(b.t, err)
	if len(taken) != 16 || taken[0].Name != "200" || taken[1].Name != "0" {
		t.Errorf("the first batch is %+v, want the pending request and then the oldest", taken)
	}
}

func TestFilteredListFindsOldOperationsInBoundedSteps(t *testing.T) {
	b := newBacklog(t, approvals.Rule{Free: true})
	b.submit("small", 0, 3)
	must.Succeed(b.t, b.gate.Recover(t.Context()))
	for n := range 2500 {
		b.clock.Advance(time.Millisecond)
		_, err := b.Revoke(t.Context(), driver.Revocation{
			StoreID: b.Identity().StoreID, ID: driver.OperationID{0, byte(n >> 8), byte(n), 1},
		})
		must.Succeed(b.t, err)
	}
	f := admin.Filter{Tenants: []string{"small"}, Limit: 2}
	first, next, err := admin.List(t.Context(), b, f)
	must.Succeed(b.t, err)
	f.Cursor = next
	second, next, err := admin.List(t.Context(), b, f)
	if len(first) != 2 || len(second) != 1 || next != "" || err != nil {
		t.Errorf("the pages have %d and %d operations, and the last cursor is %q; error = %v",
			len(first), len(second), next, err)
	}
}

func TestShortPageRevealsNoRequestOfAnotherTenant(t *testing.T) { // [S1]
	b := newBacklog(t, approvals.Rule{Free: true})
	b.submit("small", 0, 2)
	b.submit("large", 2, 2200)
	var listed []string
	var f approvals.Filter
	f.For = "alice"
	page, next, err := b.desk.List(t.Context(), pawl.Caller{Principal: "alice", Tenant: "small"}, f)
	must.Succeed(b.t, err)
	position, err := driver.ParseCursor(next[len("others."):])
	if len(page) != 0 || position != (driver.Position{At: position.At.Truncate(time.Second)}) || err != nil {
		t.Errorf("the first page has %d requests, and its cursor is %+v; error = %v", len(page), position, err)
	}
	f.Cursor = next
	page, next, err = b.desk.List(t.Context(), pawl.Caller{Principal: "alice", Tenant: "small"}, f)
	for _, r := range page {
		listed = append(listed, r.ID)
	}
	if !slices.Equal(listed, []string{"1", "0"}) || next != "" || err != nil {
		t.Errorf("the second page has %q, and the cursor %q; error = %v", listed, next, err)
	}
}

func TestFullPageRevealsNoRequestOfAnotherTenant(t *testing.T) { // [S1]
	b := newBacklog(t, approvals.Rule{Free: true})
	b.submit("small", 0, 1)
	b.submit("large", 1, 150) // the store's first page ends among these
	b.submit("small", 150, 151)
	page, next, err := b.desk.List(t.Context(), pawl.Caller{Principal: "alice", Tenant: "small"},
		approvals.Filter{For: "alice", Limit: 1})
	must.Succeed(b.t, err)
	position, err := driver.ParseCursor(next[len("others."):])
	if len(page) != 1 || position.ID.String() != page[0].OperationID || err != nil {
		t.Errorf("the cursor names %v, and the page is %+v; error = %v", position.ID, page, err)
	}
}

// Operations that wait for an operator stay due, and so stay at the front of the queue.
func TestUnsentRequestFailsBehindManyStuckOperations(t *testing.T) { // [B4]
	b := newBacklog(t, approvals.Rule{Free: true})
	admit := func(n int, permission bool) driver.OperationID {
		o, _, err := b.Admit(t.Context(), driver.NewOperation{
			StoreID: b.Identity().StoreID, ID: driver.OperationID{1, byte(n >> 8), byte(n)},
			Use:    driver.Use{Name: fmt.Sprint(n)},
			Intent: driver.Intent{Kind: rules.KindHTTPRequest, Details: `{"fingerprint":"1"}`}, Terms: driver.TermsNone,
			Lease: time.Second, CallWindow: time.Minute, WithPermit: permission,
		})
		must.Succeed(b.t, err)
		b.clock.Advance(time.Millisecond)
		return o.ID
	}
	for n := range 1100 {
		admit(n, true)
	}
	unsent := admit(1100, false)
	b.clock.Advance(time.Hour)
	core.Unwrap(b.gate).EnableUnsentRecovery()
	must.Succeed(b.t, b.gate.Recover(t.Context()))
	if k, err := b.Find(t.Context(), unsent); err != nil || k.Operation.Status != driver.Failed {
		t.Errorf("the operation is %+v; error = %v", k.Operation, err)
	}
}
