//go:build linux

package torture

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/wait"
)

// Beside the orders, several callers keep racing for one name after another. Each retries until it has an answer, so
// every operation under the name is seen [A19].

const contestedKind = "credit.contested"

// Each of these verbs sends the key as the principal with its name.
const (
	asShop      verb = "shop"
	asRenamed   verb = "renamed"
	asColleague verb = "colleague"
)

// contestNames runs until ctx is done.
func (r *run) contestNames(ctx context.Context) {
	for number := uint64(0); wait.Sleep(ctx, 50*time.Millisecond); number++ {
		o := &order{
			orderSpec: orderSpec{Name: fmt.Sprint("contested-", number), Key: true, Kind: contestedKind},
			rng:       rand.New(rand.NewPCG(r.seed, number)),
			begun:     time.Now(),
		}
		var racing sync.WaitGroup
		for turn, caller := range []verb{asShop, asRenamed, asColleague} {
			racing.Go(func() { r.callWithRetry(o, caller, turn, giveUpAge) })
		}
		racing.Wait()
		holders := map[verb]bool{}
		for _, e := range o.history {
			if e.State == unexpected {
				r.violation("a caller got an unexpected error: %s", o.formatHistory())
			}
			if e.State == used {
				holders[e.verb] = true
			}
		}
		if len(holders) > 1 {
			r.violation("several callers hold one name: %s", o.formatHistory())
		}
		r.count("names with one holder", len(holders))
	}
}

// contest answers with the state used if the caller has an operation, and absent if another caller holds the name.
func (d InstanceRPC) contest(ctx context.Context, caller verb, t orderSpec) (Answer, error) {
	gate, isLibrary := d.gate.(*pawl.Gate)
	if !isLibrary {
		return Answer{State: unanswered}, nil
	}
	request := pawl.Request{Under: pawl.Key(t.Name), Caller: pawl.Caller{Principal: string(caller)}, Intent: t.intent()}
	perform := func(context.Context, pawl.Call[pawl.Intent]) (pawl.Outcome, error) { return pawl.Succeeded(""), nil }
	op, err := pawl.ExecuteFunc(ctx, gate, request, perform)
	switch {
	case op.ID != "":
		return Answer{State: used}, nil
	case driver.ReasonOf(err) == rules.ReasonUsedByOther:
		return Answer{State: absent}, nil
	}
	return Answer{}, err
}
