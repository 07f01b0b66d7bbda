package core_test

import (
	"context"
	"encoding/json"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/driver"
)

// alwaysRejects is a handler whose Precheck rejects every request.
type alwaysRejects struct{ pawl.Performer[credit] }

func (alwaysRejects) Precheck(context.Context, pawl.Call[credit]) error {
	return driver.Errorf(pawl.ErrInvalid, "account 4711 is closed")
}

func TestHangingHandlersDontStopRecovery(t *testing.T) { // [E6]
	scenario(t, func(w *fixture) {
		w.config.Passive = true
		p := w.start(w.newHandler(func(t *bankHandler) {
			t.perform = func(context.Context, pawl.Call[credit]) (pawl.Outcome, error) { return pawl.Outcome{}, nil }
		}))
		for _, id := range strings.Fields("1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17") {
			_, err := p.Execute(w.Context(), keyRequest(id))
			w.wantErr("without an outcome", err, pawl.ErrPending)
		}
		w.config.Passive = false
		wake := make(chan struct{})
		w.start(w.newHandler(func(t *bankHandler) {
			t.find = func(context.Context, pawl.Call[credit]) (credit, pawl.Outcome, error) {
				<-wake // and ignores its context
				return credit{}, pawl.Outcome{}, nil
			}
		}), pawl.Handle[pawl.Intent](refunds{w.bank}))
		time.Sleep(time.Minute)
		_, err := pawl.ExecuteFunc(w.Context(), p.Gate,
			pawl.Request{Under: pawl.Key("refund"), Caller: ana, Intent: refund(w)},
			func(context.Context, pawl.Call[pawl.Intent]) (pawl.Outcome, error) {
				return pawl.NotSent("no connection"), nil
			})
		w.wantErr("a call that wasn't sent", err, pawl.ErrPending)
		time.Sleep(2 * time.Minute)
		if w.bank.callCount() != 1 {
			w.Errorf("%d calls, want one: hanging lookups hold up another kind", w.bank.callCount())
		}
		close(wake)
	})
}

func refund(w *fixture) pawl.Intent {
	i, err := pawl.NewIntent(refunds{}.Kind(), []byte(`{"account":"A-1"}`))
	w.must(err)
	return i
}

func TestRejectionsDontRevealWhetherAGrantWasUsed(t *testing.T) { // [A7, S1]
	scenario(t, func(w *fixture) {
		p := w.start()
		other := w.start(pawl.Handle(alwaysRejects{bankHandler{bank: w.bank}}))
		unused, used := w.issue(p, "ticket-1"), w.issue(p, "ticket-2")
		_, err := p.Execute(w.Context(), used)
		w.must(err)
		mallory := pawl.Caller{Principal: "mallory"}
		unknown, err := pawl.NewIntent("nope", []byte("{}"))
		w.must(err)
		for _, intent := range []pawl.Intent{nil, credit250, unknown} {
			for _, g := range []*process{p, other} {
				unused.Caller, used.Caller = mallory, mallory
				unused.Intent, used.Intent = intent, intent
				_, first := g.Execute(w.Context(), unused)
				_, second := g.Execute(w.Context(), used)
				if strings.ReplaceAll(first.Error(), "ticket-1", "ticket-2") != second.Error() {
					w.Errorf("an unused grant: %q; a used one: %q", first, second)
				}
			}
		}
	})
}

func TestAnErasedOperationIsStillRecognized(t *testing.T) { // [A8]
	scenario(t, func(w *fixture) {
		p := w.start()
		r := w.issue(p, "ticket-42")
		op, err := p.Execute(w.Context(), r)
		w.must(err)
		w.must(admin.Erase(w.Context(), w.store, op.ID))
		for _, intent := range []pawl.Intent{nil, credit250} {
			r.Intent = intent
			again, err := p.Execute(w.Context(), r)
			if err != nil || again.ID != op.ID || w.bank.callCount() != 1 {
				w.Errorf("with the intent %v: %+v, %v, and %d calls", intent, again, err, w.bank.callCount())
			}
		}
	})
}

func TestAClosedGateStartsNothing(t *testing.T) { // [E7]
	scenario(t, func(w *fixture) {
		txStore := &ledger{Store: w.store, w: w}
		g, err := pawl.New(w.Context(), txStore, &w.config)
		w.must(err)
		w.must(g.Close())
		_, err = g.Issue(w.Context(), pawl.Approval{ID: "ticket-42", By: "bob", For: ana, Intent: credit250})
		w.wantErr("Issue", err, pawl.ErrUnavailable)
		_, err = pawl.ExecuteTx(w.Context(), g, keyRequest("order-17"),
			func(context.Context, *[]string, pawl.Call[credit]) (any, error) { return nil, nil })
		w.wantErr("ExecuteTx", err, pawl.ErrNotConfirmed)
	})
}

func TestLogsHideHandlersTextsAndTokens(t *testing.T) { // [S2]
	scenario(t, func(w *fixture) {
		p := w.start(pawl.Handle(alwaysRejects{bankHandler{bank: w.bank}}))
		_, err := p.Execute(w.Context(), keyRequest("order-17"))
		w.wantErr("a refusal", err, pawl.ErrRefused)
		if strings.Contains(w.log(), "4711") {
			w.Errorf("the log has a handler's text: %s", w.log())
		}
		var line strings.Builder
		slog.New(slog.NewJSONHandler(&line, nil)).Info("request", "token", pawl.Token("secret"))
		if strings.Contains(line.String(), "secret") {
			w.Errorf("the log has a token: %s", line.String())
		}
		if sent, err := json.Marshal(pawl.Token("secret")); err != nil || string(sent) != `"secret"` {
			w.Errorf("a program can't send a token: %s, %v", sent, err)
		}
	})
}

func TestTypedNilsAreInvalid(t *testing.T) {
	scenario(t, func(w *fixture) {
		p := w.start()
		var intent *credit
		var grant *pawl.Grant
		_, err := p.Execute(w.Context(), pawl.Request{Under: pawl.Key("order-17"), Caller: ana, Intent: intent})
		w.wantErr("a nil intent", err, pawl.ErrInvalid)
		_, err = p.Execute(w.Context(), pawl.Request{Under: grant, Caller: ana})
		w.wantErr("a nil grant", err, pawl.ErrInvalid)
		w.wantErr("revoking it", p.Revoke(w.Context(), grant, pawl.Revocation{By: "bob"}), pawl.ErrInvalid)
		var handler *bankHandler
		_, err = pawl.New(w.Context(), w.store, nil, pawl.Handle[credit](handler))
		w.wantErr("a nil handler", err, pawl.ErrMisconfigured)
	})
}
