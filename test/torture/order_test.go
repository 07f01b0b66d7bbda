//go:build linux

package torture

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

// order is one credit that callers want, with everything that happened to it. The verdict needs nothing else.
type order struct {
	orderSpec
	id    string // of its operation
	bank  bankBehavior
	steps [][]verb // The calls of one step race. The next step begins when they are answered.
	rng   *rand.Rand
	begun time.Time

	mu      sync.Mutex
	history []event
	records bankRecords
	notes   []Note
}

// orderSpec is the part of an order that instances know.
type orderSpec struct {
	Name string // of the grant or key
	Key  bool
	Kind string
	Hold time.Duration // how long the ledger's transaction keeps its connection
}

// The kinds of credits.
const (
	dedupKind   = "credit.kept"      // The bank deduplicates by idempotency key, and the handler declares that.
	noDedupKind = "credit.forgotten" // The bank performs each call.
	noFindKind  = "credit.blind"     // The same, and the handler has no Find.
	lossyKind   = "credit.lossy"     // The same as noFindKind, for keys that are best effort.
	limitedKind = "credit.limited"   // The same as noDedupKind. Its rate limit would hold up any other orders.
	ledgerKind  = "credit.ledger"    // ExecuteTx inserts a row in the store's own database.
)

// verb names a call. A new verb needs a case in InstanceRPC.do and in transitions, and a place in newOrder.
type verb string

const (
	issue     verb = "issue"
	execute   verb = "execute"
	revoke    verb = "revoke"
	observe   verb = "observe" // reports the bank's credit, as a webhook does
	readStore verb = "look"    // reads the store
	confirm   verb = "confirm" // records that a lost call had no effect
	perform   verb = "perform" // an instance's call arrives at the bank
)

// state is what an answer says about an order.
type state string

const (
	unanswered state = "" // The call can still take effect.
	absent     state = "absent"
	granted    state = "granted"
	open       state = "open"
	escalated  state = "waiting" // for manual reconciliation; or it is maybe done, which an outcome can replace too
	succeeded  state = "succeeded"
	failed     state = "failed"
	revoked    state = "revoked"
	used       state = "used" // open, waiting, succeeded, or failed
	expired    state = "expired"
	unexpected state = "unexpected"
)

func (s state) isUsed() bool {
	return s == used || s == open || s == escalated || s == succeeded || s == failed
}

// Command is a call to an instance.
type Command struct {
	Verb        verb
	Ticket      orderSpec
	Timeout     time.Duration
	Key, Credit string // to observe
}

// Answer is an instance's response.
type Answer struct {
	State  state
	Text   string // the result of a success; otherwise, a reason or an error
	Reason string // of an error
	First  bool   // This call admitted the operation.
	Marked bool   // Pawl suspects a duplicate.
	Rows   int    // in the ledger, at a look
	Now    int64  // the store's clock at a look, in microseconds

	Record *Record // at a look, if the operation needs reconciliation or failed
}

// event is an answered or unanswered call. Its times count from the order's beginning, on the test's monotonic clock.
type event struct {
	verb     verb
	from, to time.Duration
	instance string
	Answer
}

// newOrder returns the order with this number. It depends only on its arguments.
func newOrder(seed, number uint64) *order {
	rng := rand.New(rand.NewPCG(seed, number))
	percent := func(n int) bool { return rng.IntN(100) < n }
	t := orderSpec{
		Name: fmt.Sprint("ticket-", number), Key: percent(50), Kind: oneOf(rng, dedupKind, noDedupKind, noFindKind),
	}
	o := &order{orderSpec: t, bank: performs, rng: rng}
	if percent(1) {
		o.Kind = ledgerKind
	} else if percent(2) {
		o.bank = oneOf(rng, declines, losesCall, losesResponse, isLate)
	}
	race := slices.Repeat([]verb{execute}, oneOf(rng, 1, 1, 1, 1, 2, 3))
	if !o.Key {
		o.steps = [][]verb{{issue}}
		if percent(15) {
			race = append(race, revoke)
		}
	}
	o.steps = append(o.steps, race)
	if o.Kind != ledgerKind && percent(4) {
		o.Key, o.Kind, o.steps = false, approvalKind, approvalSteps(rng)
	} else if o.Kind != ledgerKind && percent(2) {
		o.Key, o.Kind, o.steps = false, quotaKind, quotaSteps(rng)
	}
	if o.Kind == noFindKind && o.Key && number%2 == 0 {
		o.Kind = lossyKind
	}
	if number%2000 == 100 && !o.needsApproval() { // A gate then sends only one such order a second.
		o.Kind, o.bank = limitedKind, limitsRate
	}
	if o.bank != performs || percent(4) {
		o.steps = append(o.steps, []verb{observe, readStore, execute}[rng.IntN(2):])
	}
	return o
}

// operationID returns the ID that the ticket's operation gets in a store.
func (t orderSpec) operationID(store driver.Identity) driver.OperationID {
	if t.Key {
		return rules.OperationID(store.Secret, driver.Use{Name: t.Name}, driver.Caller(alice))
	}
	return rules.GrantOperationID(store, "", t.Name)
}

func oneOf[T any](rng *rand.Rand, all ...T) T { return all[rng.IntN(len(all))] }

func (o *order) age() time.Duration { return time.Since(o.begun) }

// randomInt returns a number below n.
func (o *order) randomInt(n int) int {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.rng.IntN(n)
}

// formatHistory returns the order's history for a reader. Of an instance's unanswered calls, it shows the first three.
func (o *order) formatHistory() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%+v began at %s; the bank %s; its books: %+v",
		o.orderSpec, o.begun.Format(clockFormat), o.bank, o.records)
	unansweredCalls := map[string]int{}
	for _, e := range o.history {
		if e.State == unanswered {
			if unansweredCalls[e.instance]++; unansweredCalls[e.instance] > 3 {
				continue
			}
		}
		fmt.Fprintf(&b, "\n%9.4f to %8.4f s  %-9s %-7s  %s %q first=%t",
			e.from.Seconds(), e.to.Seconds(), e.instance, e.verb, cmp.Or(e.State, "no answer"), e.Text, e.First)
		if o.Kind == ledgerKind && e.verb == readStore {
			fmt.Fprintf(&b, " rows=%d", e.Rows)
		}
	}
	return b.String()
}

const clockFormat = "15:04:05.000"
