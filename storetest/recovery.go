package storetest

import (
	"fmt"
	"sync"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

func recoveryChecks() checks {
	return checks{
		"C-D2 only operations that are due are taken over": takeOverDue,
		"the longest due are taken over first":             takeOverOrder,
		"a takeover is limited to kinds and tenants":       takeOverFilter,
		"C-D4 many workers take over each operation once":  takeOverOnce,
	}
}

// takeOver takes over what is due, as recovery does.
func (w *world) takeOver(q driver.Stalled) []driver.Operation {
	w.Helper()
	taken, err := w.a.TakeOver(w.Context(), q, func(o driver.Operation, now time.Time) (driver.Change, error) {
		return rules.TakeOver(o, w.tm.RecoveryLease, "test", now)
	})
	w.must(err)
	return taken
}

func takeOverDue(w *world) { // [O2]
	o := w.admit(w.keyed("order-17"))
	for _, status := range []driver.Status{driver.NeedsReconciliation, driver.Conflict, driver.Failed, driver.Succeeded, driver.Revoked} {
		w.change(w.admit(w.keyed(status.String())).ID, func(o *driver.Operation, _ time.Time) { o.Status, o.RecoverAt = status, time.Time{} })
	}
	w.pass(w.tm.ExecutionLease - time.Microsecond)
	early, err := w.a.TakeOver(w.Context(), driver.Stalled{Limit: 10}, func(o driver.Operation, _ time.Time) (driver.Change, error) {
		return driver.Change{Write: true, Next: o}, nil
	})
	w.must(err)
	w.equal("what is due before the lease ends", early, []driver.Operation{})
	w.pass(time.Microsecond)

	declined, err := w.a.TakeOver(w.Context(), driver.Stalled{Limit: 10}, func(got driver.Operation, now time.Time) (driver.Change, error) {
		w.equal("the operation that decide gets", got, o)
		w.equal("its time", now, o.CreatedAt.Add(w.tm.ExecutionLease))
		return driver.Change{Next: o}, nil
	})
	w.must(err)
	w.equal("what is returned if nothing is written", declined, []driver.Operation{})

	want, err := rules.TakeOver(o, w.tm.RecoveryLease, "test", w.now())
	w.must(err)
	w.equal("what is taken over", w.takeOver(driver.Stalled{Limit: 10}), []driver.Operation{want.Next})
	w.equal("its row", w.operation(o.ID), want.Next)
	entries, err := w.a.Entries(w.Context(), o.ID)
	w.must(err)
	w.equal("its log", entries, want.Entries)
	w.equal("what is taken over again", w.takeOver(driver.Stalled{Limit: 10}), []driver.Operation{})
}

func takeOverOrder(w *world) {
	var want, got []driver.OperationID
	for i, lease := range []time.Duration{3, 1, 5, 2, 4} {
		n := w.keyed(fmt.Sprint("order-", i))
		n.Lease = lease * time.Minute
		w.admit(n)
		want = append(want, n.ID)
	}
	want = []driver.OperationID{want[1], want[3], want[0], want[4], want[2]}
	w.pass(time.Hour)
	for range 3 {
		taken := w.takeOver(driver.Stalled{Limit: 2})
		for _, o := range taken {
			got = append(got, o.ID)
		}
		w.equal("at most two at a time", len(taken) <= 2, true)
	}
	// The order within one call isn't promised.
	for i := 0; i+1 < len(got); i += 2 {
		if got[i] != want[i] {
			got[i], got[i+1] = got[i+1], got[i]
		}
	}
	w.equal("the order", got, want)
}

func takeOverFilter(w *world) {
	for _, kind := range []string{"credit.create", "mail.send"} {
		for _, tenant := range []string{"", "acme", "globex"} {
			n := w.keyed("order-17")
			n.Intent.Kind, n.Caller.Tenant = kind, tenant
			n.ID = rules.OperationID(w.a.Identity().Secret, n.Use, n.Caller)
			n.ID[0] = kind[0] // both kinds under one key
			w.admit(n)
		}
	}
	w.pass(w.tm.ExecutionLease)
	for _, c := range []struct {
		kinds, tenants []string
		want           int
	}{
		{[]string{}, nil, 0},
		{nil, []string{}, 0},
		{[]string{"mail"}, nil, 0}, // an empty list isn't "all"
		{[]string{"mail.send"}, []string{""}, 1},
		{[]string{"mail.send"}, []string{"acme", "initech"}, 1},
		{[]string{"mail.send", "credit.create"}, []string{"globex"}, 2},
		{nil, nil, 2},
	} {
		if hidden := w.takeOver(driver.Stalled{Kinds: c.kinds, Tenants: c.tenants, Issuers: []string{"another"}, Limit: 10}); len(hidden) > 0 {
			w.Errorf("%d operations of other issuers were taken over", len(hidden))
		}
		taken := w.takeOver(driver.Stalled{Kinds: c.kinds, Tenants: c.tenants, Issuers: []string{""}, Limit: 10})
		w.equal(fmt.Sprintf("the number taken over for kinds %q and tenants %q", c.kinds, c.tenants), len(taken), c.want)
	}
}

func takeOverOnce(w *world) { // [O2]
	const workers, stalled = 20, 100
	for i := range stalled {
		w.admit(w.keyed(fmt.Sprint("order-", i)))
	}
	w.pass(w.tm.ExecutionLease)
	var mu sync.Mutex
	times := map[driver.OperationID]int{}
	race(workers, func(i int) {
		for {
			taken, err := w.of(i).TakeOver(w.Context(), driver.Stalled{Limit: 7}, func(o driver.Operation, now time.Time) (driver.Change, error) {
				return rules.TakeOver(o, w.tm.RecoveryLease, fmt.Sprint("worker ", i), now)
			})
			if err != nil {
				w.Error(err)
			}
			if len(taken) == 0 { // what is left is locked by workers that go on
				return
			}
			mu.Lock()
			for _, o := range taken {
				times[o.ID]++
			}
			mu.Unlock()
		}
	})
	w.equal("the number of operations taken over", len(times), stalled)
	for id, n := range times {
		if o := w.operation(id); n != 1 || o.Takeovers != 1 || o.Fence != 2 {
			w.Errorf("an operation was taken over %d times, and has %d takeovers and fence %d", n, o.Takeovers, o.Fence)
		}
	}
}
