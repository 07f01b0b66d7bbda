package storetest

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/pawl-go/pawl/driver"
)

// raceChecks covers concurrent calls through separate handles. Of all attempts to use (Admit) or revoke one grant or
// idempotency key, exactly one must succeed.
func raceChecks() checks {
	return checks{
		"C-A1 C-A4 one of many wins a grant, and losers leave nothing": checkConcurrentAdmissions,
		"C-F1 one grant from many approvals at once":                   checkConcurrentIssues,
		"C-C1 either a revocation or an admission wins":                checkRevocationRacesAdmission,
		"C-A9 a caller that stops waiting breaks nothing":              checkCanceledAdmissions,
		"a snapshot shows a grant and its operation of one moment":     checkFindReadsSnapshot,
	}
}

// pickStore returns handle a if i is even, and otherwise b.
func (f *fixture) pickStore(i int) driver.Store { return []driver.Store{f.a, f.b}[i%2] }

func checkConcurrentAdmissions(f *fixture) { // [A2]
	const grants, racers = 200, 50
	for g := range grants {
		n := f.storedGrantOp(fmt.Sprint("ticket-", g))
		if g%2 == 1 {
			n = f.keyedOp(fmt.Sprint("order-", g))
		}
		var won atomic.Int32
		race(racers, func(i int) {
			if _, ok, err := f.pickStore(i).Admit(f.Context(), n); err != nil {
				f.Errorf("a racer got the error %v", err)
			} else if ok {
				won.Add(1)
			}
		})
		if won.Load() != 1 {
			f.Fatalf("%d of %d racers were admitted under %v, want 1", won.Load(), racers, n.Use)
		}
		entries, err := f.a.Entries(f.Context(), n.ID)
		f.must(err)
		f.wantEqual("the log", entries, []driver.Entry{})
	}
	page, err := f.a.Operations(f.Context(), driver.Filter{Limit: 1000})
	f.must(err)
	f.wantEqual("the number of operations", len(page.Items), grants)
}

func checkConcurrentIssues(f *fixture) {
	for g := range 50 {
		i := f.newIssuance(fmt.Sprint("ticket-", g))
		var grants [10]driver.Known
		race(len(grants), func(n int) {
			by := i
			by.By = fmt.Sprint("supervisor ", n)
			k, err := f.pickStore(n).Issue(f.Context(), by)
			if err != nil || k.Grant == nil {
				f.Errorf("Issue returned the grant %v and the error %v", k.Grant, err)
			}
			grants[n] = k
		})
		for _, k := range grants {
			f.wantEqual("the grant of an approval", k.Grant, grants[0].Grant)
		}
	}
}

func checkRevocationRacesAdmission(f *fixture) { // [R1]
	since := f.find(driver.OperationID{}).Epoch.Since
	var admitted, revoked int
	for g := 0; g < 1000 || (admitted == 0 || revoked == 0) && g < 10_000; g++ {
		n := f.signedGrantOp(fmt.Sprint("ticket-", g), since, since.Add(time.Hour))
		var didAdmit, didRevoke bool
		race(2, func(r int) {
			var err error
			if (r+g)%2 == 0 { // alternate which call starts first
				_, didAdmit, err = f.a.Admit(f.Context(), n)
			} else {
				didRevoke, err = f.b.Revoke(f.Context(), f.newRevocation(n))
			}
			if err != nil {
				f.Error(err)
			}
		})
		if didAdmit == didRevoke {
			f.Fatalf("admitted = %v and revoked = %v, want one of them", didAdmit, didRevoke)
		}
		if status := f.findOperation(n.ID).Status; (status == driver.Revoked) != didRevoke {
			f.Fatalf("revoked = %v, but the row is %v", didRevoke, status)
		}
		if didAdmit {
			admitted++
		} else {
			revoked++
		}
	}
	if admitted == 0 || revoked == 0 {
		f.Errorf("%d admissions and %d revocations won, want both to win sometimes", admitted, revoked)
	}
}

// checkCanceledAdmissions cancels Admit's context during the call. The call must either succeed or return
// ErrNotConfirmed, and the operation must exist after a retry.
func checkCanceledAdmissions(f *fixture) { // [A3, A6]
	for g := range 200 {
		n := f.keyedOp(fmt.Sprint("order-", g))
		ctx, cancel := context.WithCancel(f.Context())
		if g == 0 {
			cancel()
		}
		var ok bool
		var err error
		race(2, func(i int) {
			if i == 0 {
				cancel()
				return
			}
			if _, ok, err = f.a.Admit(ctx, n); err != nil {
				f.wantClass("Admit", err, driver.ErrNotConfirmed)
			}
		})
		_, again, laterErr := f.a.Admit(f.Context(), n)
		f.must(laterErr)
		if err == nil && (!ok || again) {
			f.Fatalf("the first admission returned %v, and the next one %v", ok, again)
		}
		f.findOperation(n.ID)
	}
	_, err := f.a.Find(canceledContext(f.Context()), driver.OperationID{})
	if err != nil {
		f.wantClass("Find", err, driver.ErrUnavailable)
	}
}

// checkFindReadsSnapshot races Find against Erase, which updates an operation and deletes its grant. Find must see both
// changes or neither.
func checkFindReadsSnapshot(f *fixture) {
	for g := range 100 {
		n := f.storedGrantOp(fmt.Sprint("ticket-", g))
		f.admit(n)
		f.change(n.ID, func(o *driver.Operation, _ time.Time) { o.Status = driver.Failed })
		race(2, func(i int) {
			if i == 0 {
				if err := f.a.Erase(f.Context(), n.ID, []byte("hashes")); err != nil {
					f.Error(err)
				}
				return
			}
			for range 10 {
				k, err := f.b.Find(f.Context(), n.ID)
				if err != nil || k.Operation == nil || (k.Operation.Erased == nil) != (k.Grant != nil) {
					f.Errorf("Find returned %+v and the error %v", k, err)
					return
				}
			}
		})
	}
}
