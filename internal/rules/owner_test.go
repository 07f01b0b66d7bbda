package rules_test

import (
	"testing"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/timings"
)

func TestPermitTakeOverAndResolveCheckPreconditions(t *testing.T) {
	owned := driver.Operation{
		Status: driver.Admitted, Fence: 2, OwnedSince: startTime,
		LeaseUntil: startTime.Add(time.Minute), RecoverAt: startTime.Add(time.Minute),
		CallBy: startTime.Add(time.Hour),
	}
	by := rules.OwnerOf(owned)
	restored := rules.Owner{Fence: 2, Since: startTime.Add(time.Microsecond)}
	permit := func(by rules.Owner, after time.Duration, change func(*driver.Operation)) string {
		o := owned
		change(&o)
		_, err := rules.Permit(o, by, 0, startTime.Add(after))
		return driver.ReasonOf(err)
	}
	resolve := func(
		out rules.OutcomeType, after time.Duration, status driver.Status, permits int, mayStillRun bool,
	) string {
		o := owned
		o.Status, o.Permits = status, permits
		_, err := rules.Resolve(o,
			rules.Resolution{Outcome: rules.Outcome{Type: out}, MayStillRun: mayStillRun}, startTime.Add(after))
		return driver.ReasonOf(err)
	}
	takeOver := func(after time.Duration, status driver.Status, backoff time.Duration) string {
		o := owned
		o.Status, o.RecoverAt = status, o.RecoverAt.Add(backoff)
		if rules.TakeOverOrHold(o, rules.Takeover{}, modelInputs(0), startTime.Add(after)).Write {
			return ""
		}
		return "skipped"
	}
	noChange := func(*driver.Operation) {}
	const refused = rules.ReasonNotResolvable
	for name, c := range map[string]struct{ got, want string }{
		"the owner calls":                            {permit(by, 0, noChange), ""},
		"the owner calls when its lease ends":        {permit(by, time.Minute, noChange), rules.ReasonNotOwner},
		"the owner calls when the call window ends":  {permit(by, 0, func(o *driver.Operation) { o.CallBy = startTime }), rules.ReasonCallWindow},
		"C-D10 the owner calls while a call stands":  {permit(by, 0, func(o *driver.Operation) { o.Permits = 1 }), rules.ReasonNotIdempotent},
		"an owner from before a restore calls":       {permit(restored, 0, noChange), rules.ReasonNotOwner},                                           // [A12]
		"the owner calls in a conflict":              {permit(by, 0, func(o *driver.Operation) { o.Status = driver.Conflict }), rules.ReasonNotOwner}, // [M8]
		"C-D2 recovery, while the lease is live":     {takeOver(time.Minute-1, driver.Admitted, -time.Minute), "skipped"},
		"recovery, when the lease ends":              {takeOver(time.Minute, driver.Unknown, 0), ""},
		"C-D3 recovery, after the owner completed":   {takeOver(time.Hour, driver.Succeeded, 0), "skipped"},
		"recovery, during the backoff":               {takeOver(time.Minute, driver.Unknown, 1), "skipped"},
		"a person, while the lease is live":          {resolve(succeeded, time.Minute-1, driver.Unknown, 0, false), refused},
		"a person, when the lease ends":              {resolve(failed, time.Minute, driver.Unknown, 0, false), ""},
		"a person, while a call may still run":       {resolve(failed, time.Hour, driver.Conflict, 1, false), refused},
		"a person who accepts that it may still run": {resolve(failed, time.Hour, driver.NeedsReconciliation, 1, true), ""},
		"a person who found the action":              {resolve(succeeded, time.Hour, driver.NeedsReconciliation, 1, false), ""},
		"a person who corrects a failure":            {resolve(succeeded, time.Hour, driver.Failed, 0, true), ""},
		"a person, after a success":                  {resolve(failed, time.Hour, driver.Succeeded, 0, true), refused},
		"a person who confirms a failure":            {resolve(failed, time.Hour, driver.Failed, 0, true), refused},
		"a person who doesn't know either":           {resolve(unknown, time.Hour, driver.NeedsReconciliation, 0, true), "invalid"},
	} {
		if c.got != c.want {
			t.Errorf("%s: got %q, want %q", name, c.got, c.want)
		}
	}
}

func TestCallWithin(t *testing.T) { // [O5]
	usual := timings.Timings{}.Filled()
	for name, c := range map[string]struct {
		timings       timings.Timings
		lease, window time.Duration
		want          time.Duration
	}{
		"a whole lease":                  {timings: usual, lease: 31 * time.Second, window: time.Hour, want: 14 * time.Second},
		"a longer lease":                 {timings: usual, lease: time.Hour, window: time.Hour, want: 14 * time.Second},
		"the call must fit":              {timings: usual, lease: 20 * time.Second, window: time.Hour, want: 3 * time.Second},
		"the call doesn't fit":           {timings: usual, lease: 16 * time.Second, window: time.Hour, want: -time.Second},
		"the window ends":                {timings: usual, lease: time.Minute, window: 2 * time.Second, want: 2 * time.Second},
		"FirstCallWithin at its default": {timings: timings.Timings{FirstCallWithin: time.Second}.Filled(), lease: time.Minute, window: time.Hour, want: time.Second},
		"a check before each call":       {timings: timings.Timings{FirstCallWithin: timings.None}.Filled(), lease: time.Minute, window: time.Hour, want: 14 * time.Second},
	} {
		o := driver.Operation{LeaseUntil: startTime.Add(c.lease), CallBy: startTime.Add(c.window)}
		if got := rules.CallWithin(o, &c.timings, 0, startTime); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

func TestFirstOwner(t *testing.T) { // [G3]
	mine := rules.RandomFence(7 << 20)
	for name, c := range map[string]struct {
		rowFence, requestFence uint64
		want                   bool
	}{
		"its own row":                  {rowFence: mine, requestFence: mine, want: true},
		"its own row, after takeovers": {rowFence: mine + 3, requestFence: mine, want: true},
		"a rival's higher fence":       {rowFence: rules.RandomFence(8 << 20), requestFence: mine},
		"a rival's lower fence":        {rowFence: mine - 1, requestFence: mine},
		"a released version's row":     {rowFence: 1, requestFence: mine},
		"no random fence":              {rowFence: 1, requestFence: 0},
		"the fence that all share":     {rowFence: 1, requestFence: 1},
	} {
		by, own := rules.FirstOwner(driver.Operation{Fence: c.rowFence}, c.requestFence)
		if own != c.want || own && by.Fence != c.requestFence {
			t.Errorf("%s: got %v with the fence %d", name, own, by.Fence)
		}
	}
}
