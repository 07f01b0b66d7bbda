package sqlitestore

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

// These tests run in a bubble, in which time passes only while everything waits.

func addTakeover(o driver.Operation, _ time.Time) (driver.Change, error) {
	o.Takeovers++
	return driver.Change{Write: true, Next: o}, nil
}

// admitOp admits an operation.
func admitOp(t *testing.T, s *Store, name string) driver.Operation {
	t.Helper()
	issue(t, s, name)
	o, ok, err := s.Admit(t.Context(), newOp(s, name))
	if !ok {
		t.Fatalf("%s wasn't admitted: %v", name, err)
	}
	return o
}

// While a commit takes as long as the declared bounds allow, an admission is refused,
// and an owner's writes get their turn.
func TestOwnersWaitLonger(t *testing.T) {
	for _, process := range []string{"this process", "another process"} {
		synctest.Test(t, func(t *testing.T) {
			path, commitTakes := newPath(t), time.Duration(0)
			slow := openStore(t, path, defaultTimeout(), hooks{commit: func(commit func() error) error {
				time.Sleep(commitTakes)
				commitTakes = 0
				return commit()
			}})
			s, tm := slow, slow.identity.Timings
			if process == "another process" {
				s = openStore(t, path, defaultTimeout(), hooks{})
			}
			o := admitOp(t, s, "owned")
			issue(t, s, "new")

			var all sync.WaitGroup
			commitTakes = tm.AdmissionBound + tm.ReplicationWaitBound
			all.Go(func() { wantReason(t, slow.Change(t.Context(), o.ID, addTakeover), "") })
			synctest.Wait()
			all.Go(func() { wantReason(t, s.Change(t.Context(), o.ID, addTakeover), "") })
			all.Go(func() {
				_, err := s.Report(t.Context(), driver.Report{
					ID: o.ID, Fence: o.Fence, OwnedSince: o.OwnedSince, Status: driver.Failed,
				})
				wantReason(t, err, "")
			})
			all.Go(func() {
				_, err := s.TakeOver(t.Context(), driver.Stalled{Limit: 1}, addTakeover)
				wantReason(t, err, "")
			})
			start := time.Now()
			_, _, err := s.Admit(t.Context(), newOp(s, "new"))
			wantReason(t, err, rules.ReasonOverloaded)
			if waited := time.Since(start); waited != tm.StoreCallTimeout {
				t.Errorf("behind %s, the admission waited for %v, want %v", process, waited, tm.StoreCallTimeout)
			}
			all.Wait()
			if !tryAdmit(t, s, "new") {
				t.Error("the admission that was refused ran all the same")
			}
		})
	}
}

// TestOwnersGoFirst: an owner's write passes the admissions that wait.
func TestOwnersGoFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		commits := 0
		s := openStore(t, newPath(t), defaultTimeout(), hooks{commit: func(commit func() error) error {
			commits++
			return commit()
		}})
		o := admitOp(t, s, "owned")
		release := blockWriter(t, s)
		var all sync.WaitGroup
		for _, name := range names("ticket-", 2*maxBatchSize) {
			all.Go(func() { tryAdmit(t, s, name) })
		}
		synctest.Wait()
		next := commits + 1
		all.Go(func() {
			wantReason(t, s.Change(t.Context(), o.ID, func(driver.Operation, time.Time) (driver.Change, error) {
				if commits != next {
					t.Errorf("%d groups of admissions went first", commits-next)
				}
				return driver.Change{}, nil
			}), "")
		})
		synctest.Wait()
		release()
		all.Wait()
	})
}

// Callers' transactions follow each other without a gap.
// The store's own writes get their turn, and the transactions that get none are refused.
func TestWritesBetweenTransactions(t *testing.T) {
	for _, process := range []string{"this process", "another process"} {
		synctest.Test(t, func(t *testing.T) {
			path := newPath(t)
			busy := openStore(t, path, defaultTimeout(), hooks{})
			s := busy
			if process == "another process" {
				s = openStore(t, path, defaultTimeout(), hooks{})
			}
			ctx, stop := context.WithCancel(t.Context())
			var all sync.WaitGroup
			defer all.Wait()
			defer stop()
			for range 24 {
				all.Go(func() {
					for ctx.Err() == nil {
						err := busy.InTx(t.Context(), func(context.Context, *Tx, driver.Writer) error {
							time.Sleep(200 * time.Millisecond)
							return nil
						})
						if err != nil {
							wantReason(t, err, rules.ReasonOverloaded)
						}
					}
				})
			}
			synctest.Wait()
			for _, name := range names("ticket-", 10) {
				wantReason(t, s.Change(t.Context(), admitOp(t, s, name).ID, addTakeover), "")
			}
		})
	}
}

// TestFunctionThatHangs: after AdmissionBound, a function holds up nothing, even if it never returns.
func TestFunctionThatHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openStore(t, newPath(t), defaultTimeout(), hooks{})
		o := admitOp(t, s, "owned")
		_ = s.InTx(t.Context(), func(context.Context, *Tx, driver.Writer) error {
			wantReason(t, s.Change(t.Context(), o.ID, addTakeover), "")
			return nil
		})
	})
}

// A process that runs long transactions back to back still yields the lock to a process that rarely gets a CPU [G1].
func TestSlowProcessStillGetsTheLock(t *testing.T) {
	const turn, retryInterval = time.Second, 290 * time.Millisecond
	for name, write := range map[string]func(*testing.T, *Store, driver.Operation) error{
		"groups": func(t *testing.T, s *Store, o driver.Operation) error {
			return s.Change(t.Context(), o.ID, addTakeover)
		},
		"transactions": func(t *testing.T, s *Store, _ driver.Operation) error {
			return s.InTx(t.Context(), func(context.Context, *Tx, driver.Writer) error { return nil })
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			path, commitTakes := newPath(t), time.Duration(0)
			busy := openStore(t, path, defaultTimeout(), hooks{commit: func(commit func() error) error {
				time.Sleep(commitTakes)
				return commit()
			}})
			o := admitOp(t, busy, "owned")
			rival, err := busy.writer.opener.connect(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			defer rival.Close()

			commitTakes = turn
			var callers sync.WaitGroup
			defer callers.Wait()
			for range 3 { // the first one writes, and each other one waits for the next turn
				callers.Go(func() { wantReason(t, write(t, busy, o), "") })
				synctest.Wait()
			}
			for begun := time.Now(); time.Since(begun)+retryInterval < 2*turn; {
				time.Sleep(retryInterval)
				if _, err := rival.exec(t.Context(), "BEGIN IMMEDIATE"); err == nil {
					_, err = rival.exec(t.Context(), "ROLLBACK")
					wantReason(t, err, "")
					return
				}
			}
			t.Errorf("beside %s, the rival never got the lock", name)
		})
	}
}
