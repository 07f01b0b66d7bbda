package toolcall

import (
	"cmp"
	"context"
	"time"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/rules"
)

// This file finds the request that a call means.

// action is what identical calls have in common. Its requests have the IDs NAME, NAME/2, NAME/3, and so on.
type action struct {
	name   string
	from   api.From
	intent api.Intent
}

func (a action) id(number int) string {
	return requestID(a.name, number)
}

// actionOf returns the action of a call, and the value of its againArgument.
func (h *Holder) actionOf(from api.From, tool string, arguments jsontext.Value) (a action, again string, err error) {
	kind := cmp.Or(h.options.Kinds[tool], h.options.Kind)
	if _, err := rules.NewIntent(kind, arguments); err != nil { // Members would accept more
		return a, "", err
	}
	members := Members(arguments)
	again = Read[string](members[againArgument])
	delete(members, againArgument)
	intent, err := rules.NewIntent(kind, JSON(details{Server: h.options.Name, Tool: tool, Arguments: JSON(members)}))
	name := actionName(from.Caller, tool, kind, intent.Details)
	return action{name, from, api.Intent{Kind: kind, Details: []byte(intent.Details)}}, again, err
}

// ask returns the present request of an action. It creates one if there is none, if the last one ended long ago, or if again names it.
func (h *Holder) ask(ctx context.Context, a action, again string) (r approvals.Review, err error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), max(h.options.Wait, 15*time.Second)) // a request that was written needs its job
	defer cancel()
	number, err := h.firstNumber(ctx, a)
	for warning := ""; err == nil; number++ {
		_, asked := h.backend.Ask(ctx, api.Ask{ID: a.id(number), Intent: a.intent, Why: whyOf(warning, h.options.Origin), From: a.from})
		class := driver.ClassOf(asked)
		switch {
		case class == driver.ErrKeyReused: // the caller of another credential made the same call
			continue
		case asked != nil && class != driver.ErrPending && class != driver.ErrRefused:
			return r, asked
		}
		over, refused := false, class == driver.ErrRefused
		r, err = h.backend.Review(ctx, a.id(number), a.from.Caller)
		if err == nil && (statusOf(r).Settled() || refused && statusOf(r) == 0) {
			over, err = h.isOver(ctx, a, r, number, again)
		}
		if err != nil && refused { // by a rule, and not by a person
			return r, asked
		}
		if h.noteNumber(a, number); !over {
			break
		}
		warning = warningAfter(r)
	}
	return r, err
}

// isOver reports whether an identical call no longer means a request that has ended. If nothing has ended it for good, the error
// is ErrNotFound.
func (h *Holder) isOver(ctx context.Context, a action, r approvals.Review, number int, again string) (bool, error) {
	state, err := h.backend.ResumeTask(ctx, r.OperationID, a.from)
	if err != nil || again == r.ID || r.Status == rules.RequestExpired || state.SettledFor >= h.options.RepeatWithin.Milliseconds() {
		return err == nil, err
	}
	next, err := h.backend.Review(ctx, a.id(number+1), a.from.Caller)
	if driver.ClassOf(err) == driver.ErrNotFound {
		return false, nil
	}
	return next.For == r.For, err
}

// firstNumber returns where the search for an action's request begins. That can't always be 1, because purge deletes old requests.
func (h *Holder) firstNumber(ctx context.Context, a action) (int, error) {
	select {
	case <-h.scanned:
	case <-ctx.Done():
		return 0, api.Unavailable("the earlier requests are still being read")
	}
	h.mu.Lock()
	number, unread := max(1, h.latest[a.name]), h.unread
	h.mu.Unlock()
	for ; number > 1 && unread == nil; number-- { // with the right audit, the highest numbers can be those of other askers
		_, err := h.backend.Review(ctx, a.id(number), a.from.Caller)
		if err == nil { // only Ask knows who the credential is
			_, err = h.backend.Ask(ctx, api.Ask{ID: a.id(number), Intent: a.intent, Why: h.options.Origin, From: a.from})
		}
		switch class := driver.ClassOf(err); {
		case err == nil || class == driver.ErrPending || class == driver.ErrRefused:
			return number, nil
		case class != driver.ErrNotFound && class != driver.ErrKeyReused:
			return 0, err
		}
	}
	return number, unread
}

func (h *Holder) noteNumber(a action, number int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if number > max(1, h.latest[a.name]) {
		h.latest[a.name] = number
	}
}

// statusOf returns the status of a request's operation, or zero if it hasn't started.
func statusOf(r approvals.Review) driver.Status {
	s, _ := rules.ParseStatus(r.Status)
	return s
}

// inProgress reports whether a holder has more to do for a request.
func inProgress(r approvals.Review) bool {
	return r.Status == rules.RequestWaiting || r.Status == rules.RequestApproved || statusOf(r).Open()
}
