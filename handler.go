package pawl

import (
	"context"
	"fmt"
	"maps"
	"reflect"
	"slices"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/core"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/timings"
)

// Call is one call to the provider. All of it comes from the operation's record.
type Call[I Intent] struct {
	OperationID string // pass it to the provider as the idempotency key: it is the same in each attempt; 36 characters, or 32 without hyphens
	Intent      I
	Caller      Caller
	Attempt     int
}

// Performer is what a handler must have.
type Performer[I Intent] interface {
	// Perform makes one call to the provider. After an error, the outcome is unknown.
	Perform(ctx context.Context, c Call[I]) (Outcome, error)
}

// Finder is what a handler should have, so that recovery can find out the outcome of a call.
type Finder[I Intent] interface {
	// Find asks the provider for the call with this operation ID. It returns the intent as the provider has
	// it. If the provider's response lacks a part of the intent, return the zero Outcome.
	Find(ctx context.Context, c Call[I]) (theirs I, out Outcome, err error)
}

type prechecker[I Intent] interface {
	Precheck(ctx context.Context, c Call[I]) error
}

type timed interface{ Timings() timings.Kind }

// Handler performs one kind of operation. Create one with [Handle].
type Handler struct{ sealedHandler }

type sealedHandler = core.Sealed[core.Handler]

// Handle makes a handler of a value that has a Perform method. The value can also have these methods:
//
//	Find(ctx context.Context, c Call[I]) (theirs I, out Outcome, err error)
//	Precheck(ctx context.Context, c Call[I]) error // refuses before the grant is used
//	Timings() timings.Kind                         // the call's timeout, and what the provider promises about keys
//	Kind() string                                  // only for Call[Intent], which is any intent
//
// [New] refuses a handler whose method has one of these names and another signature, or a pointer
// receiver that p lacks.
func Handle[I Intent](p Performer[I]) Handler {
	h, err := newHandler(p)
	h.Err = err
	return Handler{core.Seal(h)}
}

func newHandler[I Intent](p Performer[I]) (h core.Handler, err error) {
	if rules.IsNil(p) {
		return h, driver.Errorf(ErrMisconfigured, "Handle got a nil handler")
	}
	if h.Kind, err = kindOf[I](p); err != nil {
		return h, err
	}
	h.Perform = func(ctx context.Context, c core.Call) (rules.Outcome, error) {
		call, err := newCall[I](c)
		if err != nil { // another version of this program wrote the intent; nothing was sent
			return rules.Outcome{Type: rules.OutcomeNotSent, Reason: err.Error()}, nil
		}
		out, err := p.Perform(ctx, call)
		return core.Unseal(out), err
	}
	h.Check = checkCall[I]
	precheck, _ := p.(prechecker[I])
	if precheck != nil {
		h.Precheck = func(ctx context.Context, c core.Call) error {
			call, err := newCall[I](c)
			if err == nil {
				err = precheck.Precheck(ctx, call)
			}
			return err
		}
	}
	finder, _ := p.(Finder[I])
	if finder != nil {
		h.Find = func(ctx context.Context, c core.Call) (driver.Intent, rules.Outcome, error) {
			return find(ctx, finder, c)
		}
	}
	timer, _ := p.(timed)
	if timer != nil {
		h.Timings = timer.Timings()
	}
	found := map[string]bool{"Find": finder != nil, "Precheck": precheck != nil, "Timings": timer != nil}
	for _, name := range slices.Sorted(maps.Keys(found)) {
		if err := checkMethod(p, name, found[name]); err != nil {
			return h, err
		}
	}
	return h, nil
}

func find[I Intent](ctx context.Context, f Finder[I], c core.Call) (driver.Intent, rules.Outcome, error) {
	call, err := newCall[I](c)
	if err != nil {
		return driver.Intent{}, rules.Outcome{}, err
	}
	theirs, out, err := f.Find(ctx, call)
	if err != nil || core.Unseal(out).Type != rules.OutcomeSucceeded && core.Unseal(out).Type != rules.OutcomeFailed {
		return driver.Intent{}, core.Unseal(out), err
	}
	intent, err := rules.Encode(theirs)
	return intent, core.Unseal(out), err
}

func newCall[I Intent](c core.Call) (Call[I], error) {
	intent, err := intentOf[I](c)
	return Call[I]{OperationID: c.Operation.ID.String(), Intent: intent, Caller: Caller(c.Operation.Caller), Attempt: c.Attempt}, err
}

// intentOf decodes a call's intent, once for all calls of a request.
func intentOf[I Intent](c core.Call) (intent I, err error) {
	if c.Kept != nil {
		if kept, ok := (*c.Kept).(I); ok {
			return kept, nil
		}
	}
	intent, err = decode[I](c.Operation.Intent)
	if err == nil && c.Kept != nil {
		*c.Kept = intent
	}
	return intent, err
}

// kindOf returns the kind of the intents that a handler performs.
func kindOf[I Intent](p Performer[I]) (string, error) {
	own, named := p.(Intent)
	if reflect.TypeFor[I]().Kind() == reflect.Interface {
		if !named {
			return "", driver.Errorf(ErrMisconfigured, "the handler %T is for any intent; give it a Kind method that returns the kind to perform", p)
		}
		return own.Kind(), nil
	}
	intent := zero[I]()
	if kind := intent.Kind(); !named || own.Kind() == kind {
		return kind, nil
	}
	return "", driver.Errorf(ErrMisconfigured, "the handler %T has the kind %q, but its intent %T has the kind %q; delete the handler's Kind method", p, own.Kind(), intent, intent.Kind())
}

// zero returns an intent whose Kind method can be called.
func zero[I Intent]() (intent I) {
	if t := reflect.TypeFor[I](); t.Kind() == reflect.Pointer {
		intent = reflect.New(t.Elem()).Interface().(I)
	}
	return intent
}

// checkMethod finds a method that has the right name and would still never be called.
func checkMethod(p any, name string, found bool) error {
	if found {
		return nil
	}
	t := reflect.TypeOf(p)
	if m, ok := t.MethodByName(name); ok {
		return driver.Errorf(ErrMisconfigured, "the method %s of the handler %T has the signature %v; see pawl.Handle for the right one", name, p, m.Type)
	}
	if _, ok := reflect.PointerTo(t).MethodByName(name); ok {
		return driver.Errorf(ErrMisconfigured, "the method %s of the handler %T has a pointer receiver; pass a pointer to Handle", name, p)
	}
	return nil
}

// String returns the handler's kind.
func (h Handler) String() string { return fmt.Sprintf("handler of %s", core.Unseal(h).Kind) }
