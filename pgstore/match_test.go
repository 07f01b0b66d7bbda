package pgstore

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/pawl-go/pawl"
	asking "github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/storekit"
)

type note struct{ Text string }

func (note) Kind() string { return refund{}.Kind() }

// Each duplicate appears between the read and the approval, and is the request's only one.
func TestProbeHidesNoDuplicate(t *testing.T) { // [Q13]
	texts := []string{"plain", "<é> & \"},\"Why\": ,\"Details\": \\ \n \u2028😀", strings.Repeat("é", 3000)}
	eachVersion(t, func(t *testing.T, _ int, dsn string) {
		p := newFixture(t, dsn)
		s := p.open(t, Options{})
		desk, ctx := deskOn(t, s), t.Context()
		wantError(t, s.Release(ctx, note{}.Kind()), "") // allows operations without a request
		ana, bob := pawl.Caller{Tenant: "eu", Principal: "ana"}, pawl.Caller{Tenant: "eu", Principal: "bob"}
		for _, duplicate := range []string{"request", "settled", "unsettled", "backlog"} {
			if duplicate == "backlog" {
				p.seedOperations(t, 1200, "now()")
			}
			for i, text := range texts {
				id := fmt.Sprint(duplicate, i)
				ask := func(name string) {
					_, err := desk.Ask(ctx, asking.Request{ID: name, For: ana, Intent: note{id + text}})
					wantError(t, err, driver.ErrPending)
				}
				ask(id)
				known, err := s.Find(storekit.WithDuplicateProbe(ctx), rules.GrantOperationID(s.identity, "eu", id))
				wantError(t, err, "")
				if !known.NoDuplicates {
					t.Errorf("%s: the probe suspects a duplicate", id)
				}
				review, err := desk.Get(ctx, bob, id)
				wantError(t, err, "")

				n := keyedOp(s)
				n.Intent, n.Caller = known.Request.Intent, known.Request.For
				switch duplicate {
				case "request":
					ask(id + "-again")
				case "settled":
					_, err = s.Report(ctx, successReport(mustAdmit(t, s, n)))
					wantError(t, err, "")
				default:
					mustAdmit(t, s, n)
				}

				_, err = desk.Approve(ctx, bob, review.Seen, "")
				wantReason(t, err, "same_action")
				review, err = desk.Get(ctx, bob, id)
				if err != nil || len(review.SameAction) != 1 {
					t.Errorf("%s: the warning has %d duplicates, want 1; error: %v", id, len(review.SameAction), err)
				}
				_, err = desk.Approve(ctx, bob, review.Seen, "")
				wantError(t, err, "")
			}
		}
	})
}

func TestOnlyOneConcurrentDuplicateIsApprovedWithoutAWarning(t *testing.T) { // [Q13]
	g := newBatchFixture(t)
	desks := []*asking.Desk{deskOn(t, g.s), deskOn(t, g.open(t, Options{}))}
	ana, bob := pawl.Caller{Principal: "ana"}, pawl.Caller{Principal: "bob"}
	for round := range 30 {
		var unwarned atomic.Int32
		var flows sync.WaitGroup
		for n := range 4 {
			flows.Go(func() {
				desk, id := desks[n%2], fmt.Sprint(round, "-", n)
				_, err := desk.Ask(t.Context(), asking.Request{ID: id, For: ana, Intent: note{fmt.Sprint(round)}})
				wantError(t, err, driver.ErrPending)
				review, err := desk.Get(t.Context(), bob, id)
				wantError(t, err, "")
				if _, err = desk.Approve(t.Context(), bob, review.Seen, ""); err != nil {
					wantReason(t, err, "same_action")
				} else if len(review.SameAction) == 0 {
					unwarned.Add(1)
				}
			})
		}
		flows.Wait()
		if unwarned.Load() > 1 {
			t.Fatalf("%d identical requests were approved without a warning", unwarned.Load())
		}
	}
}

func TestCorruptDetailsFailNoOtherReadInTheBatch(t *testing.T) {
	g := newBatchFixture(t)
	desk := deskOn(t, g.s)
	for _, id := range []string{"before", "corrupt", "after"} {
		_, err := desk.Ask(t.Context(), asking.Request{ID: id, For: pawl.Caller{Principal: "ana"}, Intent: note{id}})
		wantError(t, err, driver.ErrPending)
	}
	g.exec(t, `UPDATE @@.requests SET record = replace(record, '"Details":"', '"Details":') WHERE record ~ 'corrupt'`)
	read := func(id string) func() {
		return func() {
			ctx := storekit.WithDuplicateProbe(t.Context())
			known, err := g.s.Find(ctx, rules.GrantOperationID(g.s.identity, "", id))
			if known.NoDuplicates != (id != "corrupt") {
				t.Errorf("%s: NoDuplicates is %v; error: %v", id, known.NoDuplicates, err)
			}
		}
	}
	g.runBatchAfter(&g.s.reads, read("before"), noop, read("before"), read("corrupt"), read("after"))
}
