package pawltest

import (
	"slices"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/core"
	"github.com/pawl-go/pawl/internal/rules"
)

// withoutFaults checks the subject itself. If Count or the network saw nothing, each handler would pass.
func (x *trial) withoutFaults() (requests int, overHTTP bool) {
	p := x.start(process{})
	x.execute(p, x.Intent)
	p.network.with(func() { requests, overHTTP = p.network.requests, len(p.network.proxies) > 0 })
	if x.operation().Status != driver.Succeeded || x.performed() == 0 {
		x.replace(mistake{what: "without any fault, the action must succeed, and Count must rise; check Subject.Intent and Subject.Count"})
	} else if requests == 0 {
		x.found(mistake{what: "the handler doesn't use the network, so no fault can reach it; use Network.URL or pawltest.Call"})
	}
	return requests, overHTTP
}

func (x *trial) brokenCall(f fault, at int, used bool) {
	p := x.start(process{})
	n := p.network
	if f.again != 0 {
		x.skipIfRefusal(p, f.again)
	}
	if used {
		x.execute(p, x.Intent)
		x.tell("a second action with the same intent begins")
	}
	n.with(func() { n.fault, n.at = f, n.requests+at })
	x.execute(p, x.Intent)
	x.recover(process{})
	var late func()
	if n.with(func() { late = n.late }); late != nil {
		late()
		x.tell("the delayed request reaches the provider")
	}
}

// skipIfRefusal skips the scenario if the provider refuses with a status, because the handler is then right to trust that status.
func (x *trial) skipIfRefusal(p *process, status int) {
	if x.Refused == nil {
		return
	}
	x.execute(p, x.Refused)
	refuses := false
	p.network.with(func() { refuses = slices.Contains(p.network.statuses, status) })
	if refuses {
		x.t.Skipf("the provider refuses Subject.Refused with the status %d", status)
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	x.story = nil
	x.refused = mistake{}
}

func (x *trial) crash(when death) {
	x.execute(x.start(process{dies: when}), x.Intent)
	x.tell("the process dies")
}

func (x *trial) brokenLookup(f fault) {
	x.crash(afterCall)
	p := x.start(process{})
	if p.handler.Find == nil {
		x.t.Skip("the handler has no Find")
	}
	p.network.with(func() { p.network.fault = f })
	x.recoverOnce(p)
	x.recover(process{})
}

// lookupOfAnother asks for an operation under whose ID the provider performed something else.
func (x *trial) lookupOfAnother() {
	p := x.start(process{})
	if p.handler.Find == nil || x.Refused == nil {
		x.t.Skip("this scenario needs Find and Subject.Refused")
	}
	x.execute(p, x.Intent)
	op := x.operation()
	op.Intent = x.encode(x.Refused)
	theirs, out, err := p.handler.LookUp(x.t.Context(), core.Call{Operation: op, Attempt: 2}, x.store.Identity().Timings.For(p.handler.Timings).FindTimeout)
	if err == nil && out.Type == rules.OutcomeSucceeded && theirs == op.Intent {
		x.found(mistake{"Find returned the intent that it was asked for, but the provider performed another one", adviceTheirs})
	}
}

func (x *trial) refusal() {
	if x.Refused == nil {
		x.t.Skip("this scenario needs Subject.Refused")
	}
	x.execute(x.start(process{}), x.Refused)
	x.recover(process{})
	if x.performed() > 0 {
		x.replace(mistake{what: "the provider performed Subject.Refused; choose an action that it refuses"})
	}
}

// oldKey lets recovery begin in the last second in which it may repeat the call, or after the provider forgot the key.
func (x *trial) oldKey(expired bool) {
	promise := x.start(process{}).handler.Timings.Provider
	if x.Advance == nil && promise.Complete() && !expired {
		x.t.Skip("KeepsKeysFor can't be checked without Subject.Advance")
	}
	x.crash(afterCall)
	outage := x.operation().CallBy.Sub(x.clock.now()) - time.Second
	if expired {
		outage = 2 * max(promise.KeepsKeysFor, 24*time.Hour)
	}
	x.advance(outage)
	x.keyIsOld = true
	x.tell("%v pass", outage)
	x.recover(process{noFind: !expired})
}
