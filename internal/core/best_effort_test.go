package core_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/memstore"
	"github.com/pawl-go/pawl/timings"
)

type email struct{ To int }

func (email) Kind() string { return "email.send" }

// A mailer is a best-effort kind on a simulated clock. Its provider loses each response, until a test sets reply.
type mailer struct {
	*testing.T
	store   driver.Store
	gate    *pawl.Gate
	timings timings.Kind
	reply   atomic.Pointer[pawl.Outcome]
	calls   atomic.Int32

	mu     sync.Mutex
	events []pawl.Event
}

func (m *mailer) Timings() timings.Kind { return m.timings }

func (m *mailer) Perform(context.Context, pawl.Call[email]) (pawl.Outcome, error) {
	m.calls.Add(1)
	time.Sleep(100 * time.Millisecond)
	if reply := m.reply.Load(); reply != nil {
		return *reply, nil
	}
	return pawl.Outcome{}, io.ErrUnexpectedEOF
}

func withMailer(t *testing.T, play func(*mailer)) {
	synctest.Test(t, func(t *testing.T) {
		m := &mailer{T: t, store: must.Value(memstore.New(nil)), timings: timings.Kind{BestEffort: true, PauseAfter: 5}}
		m.restart()
		defer m.store.Close()
		defer func() { must.Succeed(t, m.gate.Close()) }()
		play(m)
	})
}

func (m *mailer) restart() {
	if m.gate != nil {
		must.Succeed(m, m.gate.Close())
	}
	config := &pawl.Config{Logger: slog.New(slog.DiscardHandler), OnEvent: func(_ context.Context, e pawl.Event) {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.events = append(m.events, e)
	}}
	m.gate = must.Value(pawl.New(m.Context(), m.store, config, pawl.Handle(m)))
}

func emailRequest(to int) pawl.Request {
	return pawl.Request{Under: pawl.Key(fmt.Sprint(to)), Caller: pawl.Caller{Principal: "shop"}, Intent: email{to}}
}

// send sends one email, and returns its state after recovery.
func (m *mailer) send(r pawl.Request) (pawl.Operation, error) {
	_, _ = m.gate.Execute(m.Context(), r)
	time.Sleep(time.Hour)
	return m.gate.Execute(m.Context(), r)
}

func (m *mailer) sendAtOnce(count int) {
	var senders sync.WaitGroup
	for to := range count {
		senders.Go(func() { _, _ = m.gate.Execute(m.Context(), emailRequest(to)) })
	}
	senders.Wait()
}

func (m *mailer) count(status pawl.Status) int {
	found, _, err := admin.List(m.Context(), m.store, admin.Filter{Statuses: []string{string(status)}, Limit: 1000})
	must.Succeed(m, err)
	return len(found)
}

func (m *mailer) countEvents(t pawl.EventType, status pawl.Status) (n int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, e := range m.events {
		if e.Type == t && (status == "" || e.Status == status) {
			n++
		}
	}
	return n
}

func (m *mailer) observe(op pawl.Operation, outcome pawl.Outcome) error {
	return m.gate.Observe(m.Context(), pawl.Observation{
		OperationID: op.ID, Intent: email{1}, Outcome: outcome, Source: "webhook",
	})
}

func (m *mailer) resolve(op pawl.Operation, r admin.Resolution) error {
	r.By, r.Reason = cmp.Or(r.By, "olga"), "case 7"
	_, err := admin.Resolve(m.Context(), m.store, op.ID, r)
	return err
}

func TestLostEmailEndsAsMaybeDone(t *testing.T) { // [G11]
	withMailer(t, func(m *mailer) {
		op, err := m.send(emailRequest(1))
		if !errors.Is(err, pawl.ErrMaybeDone) || op.Status != pawl.StatusMaybeDone || op.NextStep != pawl.StepStop ||
			op.NewIDSafe || !strings.Contains(op.Reason, "error") || m.calls.Load() != 1 {
			m.Fatalf("after %d calls, got %+v, %v", m.calls.Load(), op, err)
		}
		if m.countEvents(pawl.EventWaiting, "") != 0 || m.countEvents(pawl.EventReport, pawl.StatusMaybeDone) != 1 ||
			m.countEvents(pawl.EventRepeat, pawl.StatusMaybeDone) != 1 {
			m.Errorf("the events are %+v", m.events)
		}
		next := emailRequest(1)
		next.Revision = 2
		if _, err := m.gate.Execute(m.Context(), next); !errors.Is(err, pawl.ErrKeyReused) {
			m.Errorf("revision 2 gets %v", err)
		}
		must.Succeed(m, admin.Erase(m.Context(), m.store, op.ID))
		if m.count(pawl.StatusMaybeDone) != 1 || m.count(pawl.StatusFailed) != 0 {
			m.Error("after its erasure, the lists take it for a failure")
		}
	})
}

func TestOutcomeReplacesMaybeDoneWithoutAnAlert(t *testing.T) { // [G11]
	for name, c := range map[string]struct {
		replace func(*mailer, pawl.Operation) error
		want    pawl.Step
	}{
		"a success": {
			func(m *mailer, op pawl.Operation) error { return m.observe(op, pawl.Succeeded("m_1")) },
			pawl.StepDone,
		},
		"a bounce": {
			func(m *mailer, op pawl.Operation) error { return m.observe(op, pawl.Failed("bounced")) },
			pawl.StepCorrect,
		},
		"an operator's success": {
			func(m *mailer, op pawl.Operation) error { return m.resolve(op, admin.Resolution{Succeeded: true}) },
			pawl.StepDone,
		},
		"a confirmation": {
			func(m *mailer, op pawl.Operation) error { return m.resolve(op, admin.Resolution{NoEffect: true}) },
			pawl.StepCorrect,
		},
	} {
		withMailer(t, func(m *mailer) {
			op, _ := m.send(emailRequest(1))
			must.Succeed(m, c.replace(m, op))
			op, _ = m.gate.Status(m.Context(), emailRequest(1))
			if op.NextStep != c.want || op.DuplicateSuspected || m.countEvents(pawl.EventDuplicate, "") != 0 {
				m.Errorf("after %s, got %+v", name, op)
			}
		})
	}
}

func TestPendingReportPostponesTheConfirmationOfMaybeDone(t *testing.T) { // [G11, X6]
	withMailer(t, func(m *mailer) {
		op, _ := m.send(emailRequest(1))
		must.Succeed(m, m.observe(op, pawl.Pending("m_1")))
		op, _ = m.gate.Status(m.Context(), emailRequest(1))
		err := m.resolve(op, admin.Resolution{NoEffect: true})
		if op.Status != pawl.StatusMaybeDone || op.ProviderID != "m_1" || op.DuplicateSuspected ||
			!errors.Is(err, pawl.ErrRefused) {
			m.Errorf("got %+v, and the confirmation %v", op, err)
		}
	})
}

func TestBestEffortStillEscalates(t *testing.T) { // [G11]
	withMailer(t, func(m *mailer) {
		request := emailRequest(1)
		approval := pawl.Approval{ID: "g", By: "bob", For: request.Caller, Intent: request.Intent}
		request.Under = must.Value(m.gate.Issue(m.Context(), approval))
		op, _ := m.send(request)
		if op.Status != pawl.StatusNeedsReconciliation {
			m.Errorf("under a grant, got %+v", op)
		}
		forged := admin.Resolution{By: "Pawl (maybe done)", MayStillRun: true}
		if err := m.resolve(op, forged); !errors.Is(err, pawl.ErrInvalid) {
			m.Errorf("the reserved name gets %v", err)
		}
	})
	withMailer(t, func(m *mailer) {
		m.reply.Store(new(pawl.TryLater("rate limit", time.Minute)))
		_, _ = m.gate.Execute(m.Context(), emailRequest(1))
		must.Succeed(m, admin.InvalidateGrants(m.Context(), m.store))
		if op, _ := m.send(emailRequest(1)); op.Status != pawl.StatusNeedsReconciliation {
			m.Errorf("after an invalidation, a held email is %+v", op)
		}
	})
}

func TestOutageOfABestEffortKindReachesAnOperator(t *testing.T) { // [G11]
	for name, c := range map[string]struct {
		play    func(*mailer)
		maxLost int
	}{
		"a batch": {play: func(m *mailer) { m.sendAtOnce(30) }},
		"a batch and a restart": {maxLost: 75, play: func(m *mailer) {
			m.sendAtOnce(300)
			m.restart()
		}},
		"steady traffic": {maxLost: 10, play: func(m *mailer) {
			for to := range 100 {
				_, _ = m.gate.Execute(m.Context(), emailRequest(to))
				time.Sleep(time.Second)
			}
		}},
	} {
		withMailer(t, func(m *mailer) {
			c.play(m)
			time.Sleep(10 * time.Minute)
			lost, escalated := m.count(pawl.StatusMaybeDone), m.count(pawl.StatusNeedsReconciliation)
			if lost > c.maxLost || escalated == 0 {
				m.Errorf("%s: %d are lost, and %d escalated", name, lost, escalated)
			}
		})
	}
	withMailer(t, func(m *mailer) {
		m.sendAtOnce(8)
		time.Sleep(10 * time.Minute)
		if lost := m.count(pawl.StatusMaybeDone); lost != 8 {
			m.Errorf("of a few calls that were cut off together, %d end without an operator", lost)
		}
	})
}

type mailerWithLookup struct{ *mailer }

func (mailerWithLookup) Find(_ context.Context, c pawl.Call[email]) (email, pawl.Outcome, error) {
	return c.Intent, pawl.Absent(), nil
}

func TestStartupRejectsBestEffortForACheckableKind(t *testing.T) { // [G11]
	withMailer(t, func(m *mailer) {
		withKeys := m.timings
		withKeys.Provider = timings.Provider{
			AtomicKeys: true, SameParameters: true, KeepsKeysFor: 24 * time.Hour, ClockDifference: time.Minute,
		}
		for want, h := range map[string]pawl.Handler{
			"has a lookup":     pawl.Handle(mailerWithLookup{m}),
			"deduplicates":     pawl.Handle(&mailer{timings: withKeys}),
			"needs PauseAfter": pawl.Handle(&mailer{timings: timings.Kind{BestEffort: true}}),
		} {
			_, err := pawl.New(m.Context(), m.store, nil, h)
			if !errors.Is(err, pawl.ErrMisconfigured) || !strings.Contains(err.Error(), want) {
				m.Errorf("got %v, want %q", err, want)
			}
		}
		_, err := approvals.New(m.Context(), m.gate, approvals.Rule{Kind: email{}.Kind()})
		if !errors.Is(err, pawl.ErrMisconfigured) || !strings.Contains(err.Error(), "approval rule") {
			m.Errorf("beside a rule, got %v", err)
		}
	})
}
