package core_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"

	"golang.org/x/text/unicode/norm"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/testkit/enginetest"
)

// randomLookalike returns a non-normalized form of name, as a spreadsheet, a web page, or a Mac might produce it.
func randomLookalike(r *rand.Rand, name string) string {
	invisible := []string{"", "", "", " ", "  ", "\u00a0", "\u200b", "\u200e", "\u2060", "\u3000", "\ufeff"}
	lookalike := name
	for lookalike == name {
		lookalike = invisible[r.IntN(len(invisible))] +
			[]norm.Form{norm.NFC, norm.NFD}[r.IntN(2)].String(name) +
			invisible[r.IntN(len(invisible))]
	}
	return lookalike
}

// onEachStore runs a test on a new store of each engine.
func onEachStore(t *testing.T, test func(*testing.T, driver.Store)) {
	engines := []enginetest.Engine{enginetest.Memory, enginetest.SQLite, enginetest.Postgres}
	enginetest.Run(t, engines, func(t *testing.T, url string) { test(t, enginetest.Open(t, url)) })
}

// payer pays under keys or approvals, and counts the payments.
type payer struct {
	t        *testing.T
	store    driver.Store
	useGrant bool
	paid     int
	log      strings.Builder
}

func (p *payer) pay(strict bool, name string) (op pawl.Operation, err error) {
	gate, err := pawl.New(p.t.Context(), p.store, &pawl.Config{
		Passive: true, StrictNames: strict, Logger: slog.New(slog.NewTextHandler(&p.log, nil)),
	})
	if err != nil {
		p.t.Fatal(err)
	}
	defer gate.Close()
	r := keyRequest(name)
	if p.useGrant {
		if r.Under, err = gate.Issue(p.t.Context(), pawl.Approval{
			ID: name, By: "bob", For: ana, Intent: credit250,
		}); err != nil {
			return op, err
		}
	}
	return pawl.ExecuteFunc(p.t.Context(), gate, r, func(context.Context, pawl.Call[credit]) (pawl.Outcome, error) {
		p.paid++
		return pawl.Succeeded(nil), nil
	})
}

func TestNamesThatLookTheSamePayOnce(t *testing.T) {
	onEachStore(t, func(t *testing.T, store driver.Store) {
		r := rand.New(rand.NewPCG(1, 2))
		words := []string{"ticket", "caf\u00e9", "주문", "می\u200cخواهم", "👩\u200d💻", "❤\ufe0f", "a b"}
		for i := range 60 {
			name := fmt.Sprint(words[r.IntN(len(words))], i, words[r.IntN(len(words))])
			lookalike, p := randomLookalike(r, name), &payer{t: t, store: store, useGrant: i%2 == 0}
			wantPaid := func(strict bool, name string, total int) pawl.Operation {
				op, err := p.pay(strict, name)
				if err != nil || p.paid != total {
					t.Fatalf("%+q: %v, and %d payments; want %d", name, err, p.paid, total)
				}
				return op
			}
			wantRejected := func(strict bool) {
				_, err := p.pay(strict, lookalike)
				if text := fmt.Sprint(err); !errors.Is(err, pawl.ErrInvalid) ||
					!strings.Contains(text, fmt.Sprintf("%+q", name)) ||
					!strings.Contains(text, fmt.Sprintf("%+q has ", lookalike)) {
					t.Fatalf("%+q: got %v; want a refusal that shows the difference", lookalike, err)
				}
			}
			if i%3 > 0 {
				wantRejected(true) // [N3]
				wantPaid(true, name, 1)
				wantRejected(false) // [N2]
				continue
			}
			first := wantPaid(false, lookalike, 1)
			if !strings.Contains(p.log.String(), "isn't normalized") {
				t.Errorf("%+q isn't logged", lookalike)
			}
			wantPaid(false, name, 2)                                         // as with an older version
			if again := wantPaid(true, lookalike, 2); again.ID != first.ID { // [N1]
				t.Errorf("%+q has another operation now", lookalike)
			}
		}
	})
}

func TestOnlyANonNormalizedNameCostsARead(t *testing.T) {
	scenario(t, func(w *fixture) {
		p := w.start()
		p.conn.setFaults(func(call string) fault { return fault{fail: call == "Find"} })
		w.issue(p, "caf\u00e9")
		_, err := p.Execute(w.Context(), keyRequest("caf\u00e9"))
		w.must(err)
		_, err = p.Execute(w.Context(), keyRequest("cafe\u0301"))
		w.wantErr("if the twin can't be read", err, pawl.ErrNotConfirmed)
	})
}

func TestStrictNamesIgnoresIDsOfOtherIssuers(t *testing.T) {
	scenario(t, func(w *fixture) {
		w.config.StrictNames = true
		p := w.start()
		for _, id := range []string{"grant-1", "grant-1 "} {
			_, err := p.Execute(w.Context(), pawl.Request{
				Under: w.sign(func(g *driver.SignedGrant) { g.ID = id }), Caller: ana,
			})
			w.must(err)
		}
		if w.bank.callCount() != 2 {
			w.Errorf("%d calls, want 2", w.bank.callCount())
		}
	})
}

func TestOnlyTheLogRevealsACallerMismatch(t *testing.T) {
	scenario(t, func(w *fixture) {
		p := w.start()
		unused, used := w.issue(p, "ticket-1"), w.issue(p, "ticket-2")
		_, err := p.Execute(w.Context(), used)
		w.must(err)
		for _, grant := range []pawl.SingleUse{unused.Under, used.Under, w.sign(nil)} {
			for _, intent := range []pawl.Intent{nil, credit250} {
				for principal, alike := range map[string]bool{"Ana": true, "ana ": true, "eve": false} {
					before := len(w.log())
					_, err := p.Execute(w.Context(), pawl.Request{
						Under: grant, Caller: pawl.Caller{Principal: principal, Tenant: "acme"}, Intent: intent,
					})
					w.wantErr(principal, err, pawl.ErrRefused)
					if _, stored := grant.(pawl.Grant); stored && driver.ReasonOf(err) != "no_grant" { // [S1]
						w.Errorf("the reason %s tells that the grant exists", driver.ReasonOf(err))
					}
					log := w.log()[before:]
					if !strings.Contains(log, "is for another caller") || !strings.Contains(log, principal) ||
						strings.Contains(log, "only by case") != alike || strings.Contains(err.Error(), "case") {
						w.Errorf("%q under %v got %q, and the log has %s", principal, grant, err, log)
					}
				}
			}
		}
		if len(w.operations()) != 1 {
			w.Errorf("%d rows, want 1", len(w.operations()))
		}
	})
}

func TestTypeMismatchErrorNamesTheField(t *testing.T) {
	scenario(t, func(w *fixture) {
		p, ctx := w.start(), w.Context()
		number, err := pawl.NewIntent("credit.create", []byte(`{"account":"A-1187","amount":250.00}`))
		w.must(err)
		wantFieldNamed := func(_ any, err error) {
			w.Helper()
			if !regexp.MustCompile(`"amount" is (a number .* and text|text .* and a number)`).
				MatchString(fmt.Sprint(err)) || strings.Contains(err.Error(), "250") {
				w.Errorf("got %v", err)
			}
		}
		grant, err := p.Issue(ctx, pawl.Approval{ID: "number", By: "bob", For: ana, Intent: number})
		w.must(err)
		wantFieldNamed(p.Execute(ctx, pawl.Request{Under: grant, Caller: ana, Intent: credit250}))
		wantFieldNamed(p.Execute(ctx, pawl.Request{Under: grant, Caller: ana})) // the handler's type has text
		wantFieldNamed(p.Issue(ctx, pawl.Approval{ID: "number", By: "bob", For: ana, Intent: credit250}))
		wantFieldNamed(p.Execute(ctx, pawl.Request{Under: w.sign(nil), Caller: ana, Intent: number}))
		used := w.issue(p, "text")
		_, err = p.Execute(ctx, used)
		w.must(err)
		used.Intent = number
		wantFieldNamed(p.Execute(ctx, used))
		wantFieldNamed(p.Status(ctx, used))
		wantFieldNamed(p.Issue(ctx, pawl.Approval{ID: "text", By: "bob", For: ana, Intent: number}))
		for id, intent := range map[string]pawl.Intent{"number": credit250, "text": number} { // [S1]
			_, err := p.Issue(ctx, pawl.Approval{
				ID: id, By: "bob", For: pawl.Caller{Principal: "eve", Tenant: "acme"}, Intent: intent,
			})
			if err == nil || strings.Contains(err.Error(), "amount") {
				w.Errorf("the approval of another caller: %v", err)
			}
		}
		if strings.Contains(w.log(), "amount") { // [S2]
			w.Errorf("the log names a member of the details: %s", w.log())
		}
	})
}
