package client_test

import (
	"context"
	"errors"
	"io"
	"testing"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/client"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/reasontest"
)

// A reply is what a handler's function returns.
type reply struct {
	outcome pawl.Outcome
	err     error
}

// A transfer is one action, whose provider a test controls. A gate or a client handles it.
type transfer struct {
	*testing.T
	fixture *fixture
	url     string // of the server; empty for a gate

	id         string
	call, find reply
	calls      int
}

func (p *transfer) Perform(context.Context, pawl.Call[credit]) (pawl.Outcome, error) {
	p.calls++
	return p.call.outcome, p.call.err
}

func (p *transfer) Find(_ context.Context, c pawl.Call[credit]) (credit, pawl.Outcome, error) {
	return c.Intent, p.find.outcome, p.find.err
}

// onTransfer starts an action whose call gets the given reply, with a gate and with a client.
func onTransfer(t *testing.T, name string, call reply, test func(p *transfer)) {
	for _, via := range []string{"gate", "client"} {
		t.Run(name+" via a "+via, func(t *testing.T) {
			p := &transfer{T: t, fixture: newFixture(t), call: call}
			if via == "client" {
				p.url = p.fixture.serve(t, nil)
			}
			op, _ := p.execute(1)
			p.id = op.ID
			test(p)
		})
	}
}

// withProcess runs a function in a new process, which starts with a round of lookups of escalated operations.
func (p *transfer) withProcess(run func(g gate)) {
	var g gate
	if p.url == "" {
		g = must.Value(pawl.New(p.Context(), p.fixture.store,
			&pawl.Config{Passive: true, Logger: nopLogger()}, pawl.Handle(p)))
	} else {
		g = open(p.T, p.url, token, &client.Options{Passive: true}, pawl.Handle(p))
	}
	run(g)
	noError(p.T, g.Close())
}

func (p *transfer) execute(revision int) (op pawl.Operation, err error) {
	request := pawl.Request{Under: pawl.Key("k"), Revision: revision, Caller: alice, Intent: credit{"A", "1.00"}}
	p.withProcess(func(g gate) { op, err = g.Execute(p.Context(), request) })
	return op, err
}

const lookupStep = 6 * time.Minute // longer than any backoff

// lookUp lets time pass, during which each lookup gets the same reply. It ends with a lookup.
func (p *transfer) lookUp(find reply, steps int) {
	p.find = find
	for range steps {
		p.fixture.advance(lookupStep)
		p.withProcess(func(g gate) { noError(p.T, g.Recover(p.Context())) })
	}
}

func (p *transfer) read() admin.Operation {
	op, _, err := admin.History(p.Context(), p.fixture.store, p.id)
	noError(p.T, err)
	return op
}

func (p *transfer) wantPending(status pawl.Status, providerID string) {
	p.Helper()
	if op := p.read(); op.Status != string(status) || !op.Pending || op.ProviderID != providerID {
		p.Fatalf("got %+v, want the status %s, and pending as %q", op, status, providerID)
	}
}

func (p *transfer) confirmNoEffect() error {
	resolution := admin.Resolution{By: "olga", Reason: "case 7", NoEffect: true}
	_, err := admin.Resolve(p.Context(), p.fixture.store, p.id, resolution)
	return err
}

func (p *transfer) wantNoEffectRejected() {
	p.Helper()
	if err := p.confirmNoEffect(); !errors.Is(err, pawl.ErrRefused) {
		p.Fatalf("the confirmation got %v", err)
	}
}

// wantCorrectable checks that the provider's confirmation lets revision 2 run.
func (p *transfer) wantCorrectable() {
	p.Helper()
	noError(p.T, p.confirmNoEffect())
	p.call = reply{outcome: pawl.Succeeded("po_2")}
	if _, err := p.execute(2); err != nil || p.calls != 2 {
		p.Errorf("revision 2 got %v, after %d calls in all", err, p.calls)
	}
}

func TestLookupAfterAnEscalationSavesPending(t *testing.T) { // [G7, X6]
	for name, c := range map[string]struct {
		found      pawl.Outcome
		providerID string
	}{
		"with an ID":     {pawl.Pending("po_1"), "po_1"},
		"without an ID":  {pawl.Pending(""), ""},
		"a zero outcome": {pawl.Outcome{}, ""},
	} {
		onTransfer(t, name, reply{err: io.EOF}, func(p *transfer) {
			p.lookUp(reply{err: io.EOF}, 4)
			if op := p.read(); op.Status != string(pawl.StatusNeedsReconciliation) || op.Pending {
				p.Fatalf("after failed lookups, got %+v", op)
			}
			p.lookUp(reply{outcome: c.found}, 1)
			_, logged, _ := admin.History(p.Context(), p.fixture.store, p.id)
			p.lookUp(reply{outcome: c.found}, 3)
			p.wantPending(pawl.StatusNeedsReconciliation, c.providerID)
			p.wantNoEffectRejected()
			before, events, _ := admin.History(p.Context(), p.fixture.store, p.id)
			if len(events) != len(logged) {
				p.Errorf("the same result has added to the history: %+v", events[len(logged):])
			}

			p.lookUp(reply{outcome: pawl.Absent()}, 1)
			p.wantNoEffectRejected()
			p.lookUp(reply{err: io.EOF}, 1)
			p.wantPending(pawl.StatusNeedsReconciliation, c.providerID)
			if at := p.read().LastPendingAt; at.IsZero() || !at.Equal(before.LastPendingAt) {
				p.Errorf("the last pending report has moved from %v to %v", before.LastPendingAt, at)
			}
			p.wantCorrectable()
		})
	}
}

func TestPendingOutlastsFailedLookupsAndEscalation(t *testing.T) { // [G7, X6]
	for name, find := range map[string]reply{
		"failed":   {err: io.EOF},
		"empty":    {outcome: pawl.Absent()},
		"not sent": {outcome: pawl.NotSent("no connection")},
	} {
		for _, providerID := range []string{"po_1", ""} {
			onTransfer(t, name+" "+providerID, reply{outcome: pawl.Pending(providerID)}, func(p *transfer) {
				p.lookUp(find, 1)
				p.wantPending(pawl.StatusUnknown, providerID)
				p.wantNoEffectRejected()
				p.lookUp(find, 1)
				p.wantPending(pawl.StatusNeedsReconciliation, providerID)
				p.lookUp(find, 2)
				p.wantCorrectable()
			})
		}
	}
}

func TestLastPendingReportOutlastsFailedLookups(t *testing.T) {
	onTransfer(t, "pending", reply{outcome: pawl.Pending("po_1")}, func(p *transfer) {
		p.lookUp(reply{outcome: pawl.Pending("po_1")}, 3)
		reported := p.read().LastPendingAt
		p.lookUp(reply{err: io.EOF}, 6)
		if delay := p.read().LastPendingAt.Sub(reported); delay < 0 || delay >= 2*lookupStep {
			p.Errorf("the time is %v after the report, want that of the first failed lookup", delay)
		}
	})
}

func TestRateLimitedLookupsFailOnlyAfterADay(t *testing.T) { // [G6]
	limited := reply{outcome: pawl.TryLater("429", time.Minute)}
	for _, providerID := range []string{"po_1", ""} {
		onTransfer(t, "pending "+providerID, reply{outcome: pawl.Pending(providerID)}, func(p *transfer) {
			p.lookUp(limited, 5)
			p.fixture.advance(23 * time.Hour)
			p.lookUp(limited, 2)
			p.wantPending(pawl.StatusUnknown, providerID)
			p.fixture.advance(time.Hour)
			p.lookUp(limited, 2)
			p.wantPending(pawl.StatusNeedsReconciliation, providerID)
		})
	}
	onTransfer(t, "not pending", reply{err: io.EOF}, func(p *transfer) {
		p.lookUp(limited, 2)
		if op := p.read(); op.Status != string(pawl.StatusNeedsReconciliation) {
			p.Errorf("got %+v", op)
		}
	})
}

func TestRateLimitKeepsTheToleranceOfOneFailedLookup(t *testing.T) { // [G5, G6]
	onTransfer(t, "pending", reply{outcome: pawl.Pending("po_1")}, func(p *transfer) {
		p.lookUp(reply{outcome: pawl.TryLater("429", 0)}, 3)
		p.lookUp(reply{err: io.EOF}, 1)
		p.wantPending(pawl.StatusUnknown, "po_1")
		p.lookUp(reply{err: io.EOF}, 1)
		p.wantPending(pawl.StatusNeedsReconciliation, "po_1")
	})
}

func TestWebhookRestartsTheWaitOfAnActionWithoutAHandler(t *testing.T) { // [X6]
	onTransfer(t, "pending", reply{outcome: pawl.Pending("po_1")}, func(p *transfer) {
		p.fixture.advance(19 * time.Minute) // the call window lasts ten
		p.wantNoEffectRejected()
		p.fixture.advance(time.Hour)
		p.withProcess(func(g gate) {
			noError(p.T, g.Observe(p.Context(), pawl.Observation{
				OperationID: p.id, Intent: credit{"A", "1.00"}, Outcome: pawl.Pending("po_1"), Source: "webhook",
			}))
		})
		p.fixture.advance(9 * time.Minute)
		p.wantNoEffectRejected()
		p.fixture.advance(time.Minute)
		p.wantPending(pawl.StatusUnknown, "po_1")
		p.wantCorrectable()
	})
}

func TestHandlersTextIsNoFact(t *testing.T) { // [G7]
	for _, text := range []string{
		reasontest.NeverStarted, reasontest.PendingReason(""), reasontest.WithProviderID("x", "po_1"),
		reasontest.HeldReason, reasontest.PausedReason, reasontest.ToolError,
	} {
		for name, outcome := range map[string]pawl.Outcome{
			"failed": pawl.Failed(text), "not sent": pawl.NotSent(text), "try later": pawl.TryLater(text, 0),
		} {
			onTransfer(t, name, reply{outcome: outcome}, func(p *transfer) {
				op, facts := p.read(), must.Value(p.fixture.store.Check(p.Context()))
				isPending := op.Pending || op.ProviderID != "" || facts.OldestPending > 0
				if op.NeverStarted || isPending || op.Reason == text {
					p.Errorf("%q has become %+v", text, op)
				}
			})
		}
	}
}

func TestPostponedLookupIsNotTheProvidersSilence(t *testing.T) { // [X6]
	onTransfer(t, "an hour's delay", reply{outcome: pawl.Pending("po_1")}, func(p *transfer) {
		p.lookUp(reply{outcome: pawl.Pending("po_1")}, 15)
		p.lookUp(reply{outcome: pawl.TryLater("429", time.Hour)}, 3)
		p.wantPending(pawl.StatusUnknown, "po_1")
		p.wantNoEffectRejected()
	})
}
