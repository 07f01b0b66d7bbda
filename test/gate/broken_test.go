package gate_test

import (
	"context"
	"testing"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/timings"
)

// broken injects one bug each into the store, the handler, or the operator's procedure. The random histories must
// detect all of them, or passing would prove nothing.
var broken = map[string]func(*history){
	"a store that admits twice": func(h *history) {
		h.wrap = func(l *link) driver.Store { return admitsTwice{l} }
	},
	"a store that confirms what it didn't write": func(h *history) {
		h.wrap = func(l *link) driver.Store { return confirms{l} }
	},
	"a store that forgets permissions": func(h *history) {
		h.wrap = func(l *link) driver.Store { return forgets{l} }
	},
	"a handler whose errors are failures": func(h *history) {
		h.handler = func(c client) pawl.Performer[credit] { return onError{c, pawl.Failed("error")} }
	},
	"a handler whose errors are successes": func(h *history) {
		h.handler = func(c client) pawl.Performer[credit] { return onError{c, pawl.Succeeded("")} }
	},
	"a handler whose lost responses are calls that weren't sent": func(h *history) {
		h.handler = func(c client) pawl.Performer[credit] { return onError{c, pawl.NotSent("timeout")} }
	},
	"a handler that makes a promise for its provider": func(h *history) {
		h.handler = func(c client) pawl.Performer[credit] { return claimsIdempotency{c} }
	},
	"a handler that takes no answer for a failure": func(h *history) {
		h.handler = func(c client) pawl.Performer[credit] { return absentAsFailure{c} }
	},
	"an operator who restores a backup and invalidates nothing": func(h *history) { h.careless = true },
}

func TestBrokenLayersAreFound(t *testing.T) {
	for name, breakIt := range broken {
		t.Run(name, func(t *testing.T) {
			for seed := range uint64(100) {
				wrong := collectViolations(t, func(w *world) {
					h := &history{world: w}
					breakIt(h)
					h.play(seed)
				})
				if len(wrong) > 0 {
					t.Logf("seed %d: %s", seed, wrong[0])
					return
				}
			}
			t.Error("no history finds it")
		})
	}
}

type admitsTwice struct{ *link }

func (s admitsTwice) Admit(ctx context.Context, n driver.NewOperation) (driver.Operation, bool, error) {
	o, fresh, err := s.link.Admit(ctx, n)
	if k, findErr := s.Store.Find(ctx, n.ID); err == nil && findErr == nil && k.Operation != nil {
		return *k.Operation, true, nil
	}
	return o, fresh, err
}

type confirms struct{ *link }

func (s confirms) Admit(ctx context.Context, n driver.NewOperation) (driver.Operation, bool, error) {
	o, fresh, err := s.link.Admit(ctx, n)
	if err != nil {
		return n.At(time.Now(), time.Time{}), true, nil
	}
	return o, fresh, err
}

type forgets struct{ *link }

func (s forgets) TakeOver(ctx context.Context, q driver.Stalled, decide driver.Decision) ([]driver.Operation, error) {
	return s.link.TakeOver(ctx, q, func(o driver.Operation, now time.Time) (driver.Change, error) {
		o.Standing, o.Permitted = 0, 0
		return decide(o, now)
	})
}

type onError struct {
	client
	out pawl.Outcome
}

func (h onError) Perform(ctx context.Context, c pawl.Call[credit]) (pawl.Outcome, error) {
	out, err := h.client.Perform(ctx, c)
	if err != nil {
		return h.out, nil
	}
	return out, nil
}

type claimsIdempotency struct{ client }

func (claimsIdempotency) Timings() timings.Kind { return timings.Kind{Provider: deduplication} }

type absentAsFailure struct{ client }

func (h absentAsFailure) Find(ctx context.Context, c pawl.Call[credit]) (credit, pawl.Outcome, error) {
	theirs, out, err := h.client.Find(ctx, c)
	if theirs == (credit{}) || err != nil {
		return c.Intent, pawl.Failed("not found"), nil
	}
	return theirs, out, nil
}
