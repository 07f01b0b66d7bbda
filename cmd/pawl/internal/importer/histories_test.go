package importer_test

import (
	"context"
	"encoding/csv"
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/cmd/pawl/internal/importer"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/testkit/enginetest"
	"github.com/pawl-go/pawl/internal/testkit/must"
)

var seeds = flag.Uint64("seeds", 5, "the number of random histories")

// Two copies of a store get random histories, one is imported into the other, and the result is compared with the
// provider's ledger. A seed doesn't fix the engine's jitter, so each violation prints its action's trace.
//
// With -v -run RandomHistories -seeds 400, exports reported all 250 double payments among 10,316 actions. Of their
// 3,421 reports of started_twice, 1,897 were false alarms. Most calls in these histories fail or are retried, which
// causes such alarms.
func TestRandomHistories(t *testing.T) { // [U1, U3, U4, U5]
	figures := map[string]int{}
	for seed := range *seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := &history{T: t, Rand: rand.New(rand.NewPCG(seed, 0)), figures: figures}
				h.isRestore, h.hasExport = seed%4 == 0, seed%3 > 0
				h.pauseAfter = pick(h.Rand, 0, 0, 0, 3)
				h.play()
			})
		})
	}
	for _, name := range slices.Sorted(maps.Keys(figures)) {
		t.Logf("%s: %d", name, figures[name])
	}
}

type history struct {
	*testing.T
	*rand.Rand
	ledger
	isRestore  bool // the copy serves nothing until its invalidation and the import; otherwise, it is a failover
	hasExport  bool // otherwise, the file is the provider's list
	pauseAfter int
	running    sync.WaitGroup
	figures    map[string]int
}

// A side is one of the two stores, with its gate.
type side struct {
	*history
	origin origin
	store  driver.Store
	gate   *pawl.Gate
	desk   *approvals.Desk
}

func (h *history) open(url string, from origin) *side {
	s := &side{history: h, origin: from, store: enginetest.OpenWithDefaultTimeout(h, url)}
	var handlers []pawl.Handler
	var approvalRules []approvals.Rule
	for _, provider := range providers {
		approvalRules = append(approvalRules, approvals.Rule{Kind: kindOf(provider, true)})
		for _, kind := range []string{kindOf(provider, false), kindOf(provider, true)} {
			handler := ledgerHandler{ledger: &h.ledger, from: from, kind: kind, pauseAfter: h.pauseAfter}
			if provider == "lookup" {
				handlers = append(handlers, pawl.Handle(ledgerHandlerWithLookup{handler}))
			} else {
				handlers = append(handlers, pawl.Handle(handler))
			}
		}
	}
	s.gate = newGate(h.T, s.store, handlers...)
	s.desk = must.Value(approvals.New(h.Context(), s.gate, approvalRules...))
	return s
}

func (s *side) operation(x *transfer) driver.Operation {
	if op := must.Value(s.store.Find(s.Context(), x.id)).Operation; op != nil {
		return *op
	}
	return driver.Operation{}
}

// apply applies an event, which the store can reject. Operators and webhooks are truthful about this side's calls.
func (s *side) apply(x *transfer, event string) {
	ctx, id := s.Context(), x.id.String()
	isOwn := func(c *ledgerCall) bool { return c.from == shared || c.from == s.origin }
	var err error
	switch event {
	case "submit":
		s.submit(x, s.IntN(3) > 0)
	case "deny":
		err = s.decide(x, s.desk.Deny)
	case "revoke":
		err = s.gate.Revoke(ctx, x.under(), pawl.Revocation{By: "bob", Reason: "no"})
	case "erase":
		err = admin.Erase(ctx, s.store, id)
	case "resolve":
		r := admin.Resolution{By: "operator", Reason: "checked", Succeeded: s.hasCall(x, isPaid)}
		r.MayStillRun = !r.Succeeded && !s.hasCall(x, func(c *ledgerCall) bool { return canStillPay(c) && isOwn(c) })
		_, err = admin.Resolve(ctx, s.store, id, r)
	case "webhook":
		s.settlePending(x)
		if ended := s.calls(x, func(c *ledgerCall) bool { return isPaid(c) || hasEnded(c) && isOwn(c) }); ended != nil {
			err = s.gate.Observe(ctx, pawl.Observation{
				OperationID: id, Intent: x.intent(), Outcome: ended[len(ended)-1].outcome(), Source: "webhook",
			})
		}
	}
	time.Sleep(time.Millisecond)
	if err == nil {
		s.note(x, s.origin, event, "->", s.operation(x).Status)
	}
}

// submit ignores errors, because the ledger shows what has run.
func (s *side) submit(x *transfer, approve bool) {
	ctx := s.Context()
	switch x.path {
	case "grant":
		_, _ = s.gate.Issue(ctx, pawl.Approval{ID: x.name(), By: "bob", For: alice, Intent: x.intent()})
	case "request":
		_, _ = s.desk.Ask(ctx, approvals.Request{ID: x.name(), For: alice, Intent: x.intent()})
		if approve {
			_ = s.decide(x, s.desk.Approve)
		}
	}
	s.running.Go(func() {
		_, _ = s.gate.Execute(ctx, pawl.Request{Under: x.under(), Caller: alice, Intent: x.intent()})
	})
}

type decision func(ctx context.Context, by pawl.Caller, seen, why string) (approvals.Review, error)

func (s *side) decide(x *transfer, decide decision) error {
	review, err := s.desk.Get(s.Context(), bob, x.name())
	if err != nil {
		return err
	}
	_, err = decide(s.Context(), bob, review.Seen, "checked")
	return err
}

func (s *side) recoverAfter(d time.Duration) {
	time.Sleep(d)
	s.running.Go(func() { must.Succeed(s, s.gate.Recover(s.Context())) })
	time.Sleep(time.Millisecond)
}

func (s *side) serve() {
	s.recoverAfter(pick[time.Duration](s.Rand, 1, 1, 2, 3, 20) * time.Second)
	for range len(s.transfers) / 2 {
		event := pick(s.Rand, "submit", pick(s.Rand, "submit", "deny", "revoke", "erase", "resolve", "webhook"))
		s.apply(pick(s.Rand, s.transfers...), event)
	}
}

func (s *side) invalidate() {
	must.Succeed(s, admin.InvalidateGrants(s.Context(), s.store))
	s.enter(s.phase, "invalidate-grants")
}

// export shifts the times after the copy, as if this side's clock differed by skew.
func (s *side) export(copiedAt time.Time, skew time.Duration) string {
	table := must.Value(csv.NewReader(strings.NewReader(exportOf(s.T, s.store))).ReadAll())
	for _, cells := range table {
		for i, cell := range cells {
			if at, err := time.Parse(time.RFC3339, cell); err == nil && at.After(copiedAt) {
				cells[i] = at.Add(skew).Format(time.RFC3339Nano)
			}
		}
	}
	for _, x := range s.transfers {
		op := s.operation(x)
		x.listed, x.wasErased = op.Status, op.Erased != nil
	}
	var file strings.Builder
	must.Succeed(s, csv.NewWriter(&file).WriteAll(table))
	return file.String()
}

// list returns the provider's records, and what this side has stopped.
func (s *side) list() string {
	file := "kind,status,id,key,grant,principal,details\n"
	for _, x := range s.transfers {
		switch status := s.operation(x).Status; {
		case s.hasCall(x, isPaid):
			x.listed = driver.Succeeded
		case s.hasCall(x, func(c *ledgerCall) bool { return canStillPay(c) && c.from != kept }):
			x.listed = driver.Unknown
		case isStopped(status):
			x.listed = status
		case s.hasCall(x, hasEnded):
			x.listed = driver.Failed
		default:
			continue
		}
		key, grant := "", x.name()
		if x.path == "key" {
			key, grant = grant, key
		}
		byID, byName := x.id.String()+",,,,", fmt.Sprintf(`,%s,%s,alice,"{""N"":%d}"`, key, grant, x.number)
		file += fmt.Sprintf("%s,%s,%s\n", x.kind(), x.listed, pick(s.Rand, byID, byName))
	}
	return file
}

func isStopped(s driver.Status) bool { return s == driver.Failed || s == driver.Revoked }

func (h *history) addTransfers(store driver.Identity) {
	for n := range 48 {
		x := &transfer{
			number: n, provider: providers[n%len(providers)], path: pick(h.Rand, "key", "key", "grant", "request"),
			random: rand.New(rand.NewPCG(h.Uint64(), 0)),
		}
		x.id = rules.GrantOperationID(store, "", x.name())
		if x.path == "key" {
			x.id = rules.OperationID(store.Secret, driver.Use{Name: x.name()}, driver.Caller(alice))
		}
		h.transfers = append(h.transfers, x)
	}
}

// diverge returns the copy at the moment of the import, and the file.
func (h *history) diverge() (live *side, file string) {
	b := sqliteBackup(h.T)
	old := h.open(b.original, lost)
	h.addTransfers(old.store.Identity())
	for range 2 + h.IntN(3) {
		old.serve()
	}
	synctest.Wait()
	b.take() // with calls in flight
	h.enter(afterCopy, "the copy")
	copiedAt, skew := time.Now(), pick[time.Duration](h.Rand, 0, 0, -4, 4)*time.Second
	live = h.open(b.restored, kept)

	steps := slices.Repeat([]func(){old.serve}, 2+h.IntN(4))
	if !h.isRestore {
		steps = append(steps, slices.Repeat([]func(){live.serve}, h.IntN(5))...)
		if overlap := h.IntN(2) == 0; overlap {
			h.Shuffle(len(steps), reflect.Swapper(steps))
		}
	}
	steps = append(steps, func() {
		synctest.Wait()
		h.enter(afterExport, fmt.Sprint("the file, with a skew of ", skew))
		if h.hasExport {
			file = old.export(copiedAt, skew)
		} else {
			file = old.list()
		}
		time.Sleep(skew.Abs()) // an import rejects future times
	})
	if h.isRestore {
		steps = append(steps, live.invalidate)
	} else {
		steps = append(steps, live.serve)
		if remembers := h.IntN(3) > 0; remembers {
			steps = slices.Insert(steps, h.IntN(len(steps)+1), live.invalidate)
		}
	}
	for _, step := range steps {
		step()
	}
	synctest.Wait()
	return live, file
}

// importFirstBatch interrupts an import.
func (s *side) importFirstBatch(file string, kinds []string) {
	ctx, interrupt := context.WithCancel(s.Context())
	defer interrupt()
	options := importer.Options{Kinds: kinds, IDsNeverReused: true, Progress: func(phase string, _, _ int) {
		if phase == "writing" {
			interrupt()
		}
	}}
	if _, err := importer.Run(ctx, s.store, []byte(file), options); !errors.Is(err, context.Canceled) {
		must.Succeed(s, err)
	}
}

func (h *history) play() {
	live, file := h.diverge()
	var kinds []string
	for _, x := range h.transfers {
		x.before = live.operation(x).Status
		if x.listed != 0 {
			kinds = append(kinds, x.kind())
		}
	}
	if h.IntN(2) == 0 {
		live.importFirstBatch(file, kinds)
	}
	for _, d := range importFile(h.T, live.store, file, kinds...).Disagreements {
		h.transferOf(d.ID).problem = d.Problem
	}
	h.enter(afterImport, "the import")
	for _, x := range h.transfers {
		x.after = live.operation(x).Status
		h.note(x, x.listed, "into", x.before, "->", x.after, x.problem)
	}
	for round, seconds := range []time.Duration{6, 10, 45, 60, 300, 60} {
		live.recoverAfter(seconds * time.Second)
		for _, x := range h.transfers {
			if round == 0 {
				live.apply(x, "submit")
			} else if h.IntN(8) == 0 {
				live.apply(x, "webhook")
			}
		}
	}
	h.running.Wait()
	time.Sleep(time.Minute)
	ends := map[*transfer]driver.Operation{}
	for _, x := range h.transfers {
		h.settlePending(x)
		ends[x] = live.operation(x)
	}
	live.invalidate() // another operator repeats the whole procedure
	importFile(h.T, live.store, file, kinds...)
	for _, x := range h.transfers {
		if x.listed != 0 {
			h.audit(x, ends[x], live.operation(x))
		}
	}
}

// audit compares a listed transfer with the ledger. repeated is its operation after the later import.
func (h *history) audit(x *transfer, end, repeated driver.Operation) {
	payments, isReported := len(h.calls(x, isPaid)), x.problem != "" || end.Marks != 0
	paidHere := h.hasCall(x, func(c *ledgerCall) bool { return isPaid(c) && c.from == kept })
	calledHere := h.hasCall(x, func(c *ledgerCall) bool { return c.from == kept && !c.afterImport })
	calledThere := h.hasCall(x, func(c *ledgerCall) bool { return c.from == lost })
	calledLater := h.hasCall(x, func(c *ledgerCall) bool { return c.afterImport })
	maySend := x.before != 0 && !x.listed.Settled() && x.provider == "dedupe"
	for violation, happened := range map[string]bool{
		"the import failed an action that this store paid": isStopped(x.after) && !isStopped(x.before) && paidHere,
		"it is paid and stopped, without a report":         isStopped(end.Status) && payments > 0 && !isReported,
		"it was sent after the import":                     calledLater && !maySend,
		"its success is lost":                              x.listed == driver.Succeeded && x.after != x.listed && x.before != driver.Revoked,
		"its success wasn't paid":                          end.Status == driver.Succeeded && payments == 0,
		"its erasure is lost":                              x.wasErased && end.Erased == nil && x.after.Settled(),
		"an export hid its double payment":                 payments > 1 && x.problem == "" && h.hasExport,
		"a later import changed its status":                repeated.Status != end.Status,
	} {
		if happened {
			h.Errorf("%s (%s, %s): %s\n%s", x.name(), x.path, x.provider, violation, strings.Join(x.trace, ""))
		}
	}
	// An alarm is true if both sides called, or if one stopped an action that the other called or that was paid.
	isTrue := calledHere && calledThere || isStopped(x.listed) && (calledHere || payments > 0) ||
		isStopped(x.before) && (calledThere || payments > 0)
	for figure, applies := range map[string]bool{
		"listed":                       true,
		"paid twice":                   payments > 1,
		"paid twice, without a report": payments > 1 && !isReported,
		"true " + string(x.problem):    x.problem != "" && isTrue,
		"false " + string(x.problem):   x.problem != "" && !isTrue,
	} {
		if applies {
			h.figures[fmt.Sprintf("restore=%v export=%v: %s", h.isRestore, h.hasExport, figure)]++
		}
	}
}
