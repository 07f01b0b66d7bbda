package storetest

import (
	"fmt"
	"sync"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/timings"
)

// recoveryChecks covers Store.TakeOver, which gives stalled operations a new owner. An operation is due for takeover at
// its RecoverAt time, which is initially the end of its lease. Concurrent workers must never both get it.
func recoveryChecks() checks {
	return checks{
		"C-D2 only operations that are due are taken over": checkTakeOverOnlyWhenDue,
		"the longest due are taken over first":             checkTakeOverOrder,
		"a takeover is limited to kinds and tenants":       checkTakeOverFilter,
		"C-D4 many workers take over each operation once":  checkConcurrentTakeOvers,
	}
}

// takeOver takes over the due operations that q selects, as recovery does.
func (f *fixture) takeOver(q driver.Stalled) []driver.Operation {
	f.Helper()
	taken, err := f.storeA.TakeOver(f.Context(), q, func(op driver.Operation, now time.Time) (driver.Change, error) {
		return takeOver(op, &f.timings, "test", now)
	})
	f.must(err)
	return taken
}

func checkTakeOverOnlyWhenDue(f *fixture) { // [O2]
	op := f.admit(f.keyedOp("order-17"))
	for _, status := range []driver.Status{
		driver.NeedsReconciliation, driver.Conflict, driver.Failed, driver.Succeeded, driver.Revoked,
	} {
		f.change(f.admit(f.keyedOp(status.String())).ID, func(op *driver.Operation, _ time.Time) {
			op.Status, op.RecoverAt = status, time.Time{}
		})
	}
	f.advanceClock(f.timings.ExecutionLease - time.Microsecond)
	early, err := f.storeA.TakeOver(f.Context(), driver.Stalled{Limit: 10},
		func(op driver.Operation, _ time.Time) (driver.Change, error) {
			return driver.Change{Write: true, Next: op}, nil
		})
	f.must(err)
	f.wantEqual("what is due before the lease ends", early, []driver.Operation{})
	f.advanceClock(time.Microsecond)

	declined, err := f.storeA.TakeOver(f.Context(), driver.Stalled{Limit: 10},
		func(got driver.Operation, now time.Time) (driver.Change, error) {
			f.wantEqual("the operation that decide gets", got, op)
			f.wantEqual("its time", now, op.CreatedAt.Add(f.timings.ExecutionLease))
			return driver.Change{Next: op}, nil
		})
	f.must(err)
	f.wantEqual("what is returned if nothing is written", declined, []driver.Operation{})

	want, err := takeOver(op, &f.timings, "test", f.now())
	f.must(err)
	f.wantEqual("what is taken over", f.takeOver(driver.Stalled{Limit: 10}), []driver.Operation{want.Next})
	f.wantEqual("its row", f.findOperation(op.ID), want.Next)
	entries, err := f.storeA.Entries(f.Context(), op.ID)
	f.must(err)
	f.wantEqual("its log", entries, want.Entries)
	f.wantEqual("what is taken over again", f.takeOver(driver.Stalled{Limit: 10}), []driver.Operation{})
}

func checkTakeOverOrder(f *fixture) {
	var want, got []driver.OperationID
	for i, lease := range []time.Duration{3, 1, 5, 2, 4} {
		input := f.keyedOp(fmt.Sprint("order-", i))
		input.Lease = lease * time.Minute
		f.admit(input)
		want = append(want, input.ID)
	}
	want = []driver.OperationID{want[1], want[3], want[0], want[4], want[2]}
	f.advanceClock(time.Hour)
	for range 3 {
		taken := f.takeOver(driver.Stalled{Limit: 2})
		for _, op := range taken {
			got = append(got, op.ID)
		}
		f.wantEqual("at most two at a time", len(taken) <= 2, true)
	}
	// The order within one batch is unspecified.
	for i := 0; i+1 < len(got); i += 2 {
		if got[i] != want[i] {
			got[i], got[i+1] = got[i+1], got[i]
		}
	}
	f.wantEqual("the order", got, want)
}

func checkTakeOverFilter(f *fixture) {
	for _, kind := range []string{"credit.create", "mail.send"} {
		for _, tenant := range []string{"", "acme", "globex"} {
			input := f.keyedOp("order-17")
			input.Intent.Kind, input.Caller.Tenant = kind, tenant
			input.ID = rules.OperationID(f.storeA.Identity().Secret, input.Use, input.Caller)
			input.ID[0] = kind[0] // the ID doesn't depend on the kind, so make it unique
			f.admit(input)
		}
	}
	f.advanceClock(f.timings.ExecutionLease)
	for _, c := range []struct {
		kinds, tenants []string
		want           int
	}{
		{[]string{}, nil, 0}, // an empty list selects nothing, whereas nil selects all
		{nil, []string{}, 0},
		{[]string{"mail"}, nil, 0},
		{[]string{"mail.send"}, []string{""}, 1},
		{[]string{"mail.send"}, []string{"acme", "initech"}, 1},
		{[]string{"mail.send", "credit.create"}, []string{"globex"}, 2},
		{nil, nil, 2},
	} {
		if hidden := f.takeOver(driver.Stalled{
			Kinds: c.kinds, Tenants: c.tenants, Issuers: []string{"another"}, Limit: 10,
		}); len(hidden) > 0 {
			f.Errorf("%d operations of other issuers were taken over", len(hidden))
		}
		taken := f.takeOver(driver.Stalled{Kinds: c.kinds, Tenants: c.tenants, Issuers: []string{""}, Limit: 10})
		f.wantEqual(fmt.Sprintf("the number taken over for kinds %q and tenants %q", c.kinds, c.tenants),
			len(taken), c.want)
	}
}

func checkConcurrentTakeOvers(f *fixture) { // [O2]
	const workers, stalled = 20, 100
	for i := range stalled {
		f.admit(f.keyedOp(fmt.Sprint("order-", i)))
	}
	f.advanceClock(f.timings.ExecutionLease)
	var mu sync.Mutex
	takeoverCounts := map[driver.OperationID]int{}
	race(workers, func(i int) {
		for {
			taken, err := f.pickStore(i).TakeOver(f.Context(), driver.Stalled{Limit: 7},
				func(op driver.Operation, now time.Time) (driver.Change, error) {
					return takeOver(op, &f.timings, fmt.Sprint("worker ", i), now)
				})
			if err != nil {
				f.Error(err)
			}
			if len(taken) == 0 { // any remaining rows are locked by workers that are still running
				return
			}
			mu.Lock()
			for _, op := range taken {
				takeoverCounts[op.ID]++
			}
			mu.Unlock()
		}
	})
	f.wantEqual("the number of operations taken over", len(takeoverCounts), stalled)
	for id, n := range takeoverCounts {
		if op := f.findOperation(id); n != 1 || op.Takeovers != 1 || op.Fence != 2 {
			f.Errorf("an operation was taken over %d times, and has %d takeovers and fence %d",
				n, op.Takeovers, op.Fence)
		}
	}
}

// takeOver decides as recovery does.
func takeOver(op driver.Operation, t *timings.Timings, source string, now time.Time) (driver.Change, error) {
	return rules.TakeOverOrHold(op, rules.Takeover{Source: source}, rules.Inputs{Timings: t}, now), nil
}
