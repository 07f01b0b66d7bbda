package pawltest

import (
	"cmp"
	"context"
	"fmt"
	"runtime/debug"
	"strings"
	"sync"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/core"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/wait"
)

// A violation is the reason why a scenario fails. Setup errors and panics have no advice.
type violation struct{ message, advice string }

// Each advice constant names a section of the handler guide and quotes it. A test checks the quotations.
const (
	guide = "docs/guides/write-a-handler.md in Pawl's repository"

	adviceKey       = "Step 1: Pass `ctx` to the client, and `c.OperationID` as the idempotency key."
	adviceFailed    = "Step 1: If you aren't sure that the provider definitively declined the action, return the error."
	adviceSucceeded = "Step 1: Return `Succeeded` only if the provider confirmed the action under this operation's ID."
	adviceAbsent    = "Step 2: Return `Absent` only if the provider responded " +
		"that it has no call with this operation's ID."
	adviceNotFound = "Step 2: A missing call isn't `Failed`, because it can still arrive, " +
		"and neither is a lookup that fails."
	adviceIntent  = "Step 2: Return the refund from the provider's response, not from `c`."
	adviceTimings = "Step 3: Copy the values from the provider's documentation."
	adviceNotSent = "Common mistakes: Return `NotSent` only if no request can have taken effect."
	adviceStatus  = "Common mistakes: Return `Failed` only for the statuses or codes " +
		"that the provider documents as final."
	adviceRetries = "Common mistakes: Turn off your client's retries, " +
		"even if the provider deduplicates, because `NotSent` must cover every request. " +
		"For `net/http`, use `idempotency.Transport(nil)`."
	adviceRedirects = "Common mistakes: Turn off redirects with `CheckRedirect`, because a 307 sends the request again."
)

// instrumentHandler wraps h, so that each outcome is checked against the provider's action count.
func (sim *simulation) instrumentHandler(h core.Handler, n *Network) core.Handler {
	watched := h
	watched.Perform = func(ctx context.Context, c core.Call) (out rules.Outcome, err error) {
		before := sim.countActions()
		outcomeType := sim.callAndCheck(ctx, n, "Perform", func(ctx context.Context) (rules.Outcome, error) {
			out, err = h.Perform(ctx, c)
			return out, err
		})
		switch added := sim.countActions() - before; {
		case added > 1:
			sim.recordViolation(violation{
				"one call of Perform made the provider perform the action more than once",
				adviceRetries,
			})
		case added > 0 && outcomeType == rules.OutcomeNotSent:
			sim.recordViolation(violation{
				"Perform returned NotSent, but the provider performed the action; " +
					"Pawl would call again, and could pay twice",
				adviceNotSent,
			})
		}
		return out, err
	}
	if h.Find == nil {
		return watched
	}
	watched.Find = func(ctx context.Context, c core.Call) (theirs driver.Intent, out rules.Outcome, err error) {
		outcomeType := sim.callAndCheck(ctx, n, "Find", func(ctx context.Context) (rules.Outcome, error) {
			theirs, out, err = h.Find(ctx, c)
			return out, err
		})
		if outcomeType == rules.OutcomeAbsent && !sim.keyMayBeExpired && sim.countActions() > 0 {
			sim.recordViolation(violation{
				"Find returned Absent, but the provider performed the action; " +
					"an operator who relies on that would pay twice",
				adviceAbsent + "\n" + adviceKey,
			})
		}
		return theirs, out, err
	}
	return watched
}

// cancelGracePeriod is how long a handler has to cancel its request after its context is done.
const cancelGracePeriod = 5 * time.Second

// callAndCheck calls Perform or Find with a deadline that the network can trigger early, and runs the checks that apply
// to both methods. It returns the outcome's type, which is unknown after an error.
func (sim *simulation) callAndCheck(
	ctx context.Context, n *Network, method string, call func(context.Context) (rules.Outcome, error),
) rules.OutcomeType {
	limited, expire := withEarlyDeadline(ctx)
	defer expire()
	stall := func(request context.Context) {
		expire()
		if wait.Sleep(request, cancelGracePeriod) {
			sim.recordViolation(violation{
				method + " didn't cancel its request when its context ended, " +
					"so a call can outlast its lease and its key",
				adviceKey,
			})
		}
	}
	n.withLock(func() { n.stall = stall })
	defer func() {
		if p := recover(); p != nil { // otherwise, the gate would recover the panic and hide it
			sim.recordViolation(violation{message: fmt.Sprintf("%s panicked: %v\n%s", method, p, debug.Stack())})
		}
	}()
	out, err := call(limited)
	var retry retryResponse
	n.withLock(func() {
		retry = n.retry
		// Inject the status only into the client's hidden retries. Pawl tracks its own retries, and never attributes
		// their failure to an earlier call.
		n.retry = retryResponse{}
	})
	retried := retry.status != 0 && retry.remaining < maxRetryResponses
	if retried {
		sim.logStep("the response is lost, the client sends the request again, and gets the status %d", retry.status)
	}
	if err != nil {
		sim.logStep("%s returns the error %q", method, err)
		return rules.OutcomeUnknown
	}
	sim.logStep("%s returns %q", method, out.Type)
	if out.Type == rules.OutcomeSucceeded && sim.countActions() == 0 {
		sim.recordViolation(violation{
			method + " returned Succeeded, but the provider didn't perform the action",
			adviceSucceeded,
		})
	}
	if out.Type == rules.OutcomeFailed {
		advice := map[string]string{"Perform": adviceFailed, "Find": adviceNotFound}[method]
		if retried {
			advice = adviceStatus + "\n" + adviceRetries
		}
		sim.ifPerformed = violation{
			method + " returned Failed, but the provider performed the action; a new approval would pay twice",
			advice,
		}
	}
	return out.Type
}

// failureMessage runs the final checks, and returns why the scenario failed, or "" if it passed.
func (sim *simulation) failureMessage() string {
	sim.t.Helper()
	status, performed := sim.operation().Status, sim.countActions()
	switch {
	case performed > 1 && sim.keyMayBeExpired:
		sim.recordViolation(violation{
			"the provider performed the action twice: it didn't retain the key for as long as KeepsKeysFor declares",
			adviceTimings,
		})
	case performed > 1:
		sim.recordViolation(violation{
			"the provider performed the action twice: it didn't deduplicate a retry as Timings declares",
			adviceKey + "\n" + adviceTimings,
		})
	case status == driver.Conflict:
		sim.recordViolation(violation{"Find returned another intent than the one that Perform was given", adviceIntent})
	case performed > 0:
		sim.recordViolation(sim.ifPerformed)
	}
	sim.mu.Lock()
	defer sim.mu.Unlock()
	if sim.violation.message == "" {
		if !status.Settled() {
			sim.t.Logf("nothing happened twice, but an operator may have to determine the outcome: the status is %s",
				status)
		}
		return ""
	}
	message := sim.violation.message + "\nWhat happened:\n  " + strings.Join(sim.timeline, "\n  ")
	if sim.violation.advice != "" {
		message += "\nWhat helps, from " + guide + ":\n  " + strings.ReplaceAll(sim.violation.advice, "\n", "\n  ")
	}
	return message
}

// countActions returns how many actions the provider has performed since the tracked operation started.
func (sim *simulation) countActions() int {
	n, err := sim.Count()
	if err != nil {
		sim.recordViolation(violation{message: "Subject.Count failed: " + err.Error()})
		return 0
	}
	return n - sim.baseline
}

func (sim *simulation) logStep(format string, args ...any) {
	line := fmt.Sprintf("%s (actions at the provider: %d)", fmt.Sprintf(format, args...), sim.countActions())
	sim.mu.Lock()
	defer sim.mu.Unlock()
	sim.timeline = append(sim.timeline, line)
}

// recordViolation keeps only the first violation, because it probably caused any later ones.
func (sim *simulation) recordViolation(m violation) {
	sim.mu.Lock()
	defer sim.mu.Unlock()
	sim.violation = cmp.Or(sim.violation, m)
}

// recordSetupError records an error in the Subject. It replaces a violation that has advice, because advice about the
// handler is misleading if the setup is wrong.
func (sim *simulation) recordSetupError(m violation) {
	sim.mu.Lock()
	defer sim.mu.Unlock()
	if sim.violation.message == "" || sim.violation.advice != "" {
		sim.violation = m
	}
}

// withEarlyDeadline returns a context, and a function that ends it with context.DeadlineExceeded. context.WithCancel
// can't simulate a timeout, because handlers distinguish the two errors.
func withEarlyDeadline(ctx context.Context) (context.Context, func()) {
	e := &earlyDeadline{ctx, make(chan struct{})}
	expire := sync.OnceFunc(func() { close(e.done) })
	context.AfterFunc(ctx, expire)
	return e, expire
}

type earlyDeadline struct {
	context.Context
	done chan struct{}
}

func (e *earlyDeadline) Done() <-chan struct{} { return e.done }

// Value hides the parent's cancellation cause from context.Cause.
func (e *earlyDeadline) Value(key any) any { return context.WithoutCancel(e.Context).Value(key) }

func (e *earlyDeadline) Err() error {
	select {
	case <-e.done:
		return context.DeadlineExceeded
	default:
		return nil
	}
}
