package core

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/spelling"
)

// checkName refuses a new key or approval's ID that can be taken for another one [N2]. It never cleans a name: an instance that
// doesn't would compute another ID for the same request [N1].
func (g *Gate) checkName(ctx context.Context, u driver.Use, c driver.Caller) error {
	flaw := spelling.Flaw(u.Name)
	if flaw == "" {
		return nil
	}
	exists := func(u driver.Use) (bool, error) {
		k, err := g.find(ctx, rules.OperationID(g.identity.Secret, u, c))
		if err != nil && u.IsKey() {
			err = unread(err)
		}
		return k.Operation != nil || k.Grant != nil, err
	}
	if known, err := exists(u); known || err != nil {
		return err
	}
	twin := u
	twin.Name = spelling.Clean(u.Name)
	var advice string
	switch known, err := exists(twin); {
	case err != nil:
		return err
	case known:
		advice = fmt.Sprintf("it looks like %+q, which exists already; if this is the same action, use that name", twin.Name)
	case g.strictNames: // [N3]
		advice = fmt.Sprintf("only clean names are allowed, such as %+q", cmp.Or(twin.Name, "ticket-42"))
	default:
		g.log.WarnContext(ctx, "pawl: a new name isn't clean, so the action can run again under a name that looks the same; turn on strict names",
			"operation", rules.OperationID(g.identity.Secret, u, c).String(), "has", flaw)
		return nil
	}
	return &driver.Error{Class: driver.ErrInvalid, Reason: rules.ReasonName, Text: fmt.Sprintf("the name %+q has %s, and nothing ran: %s", u.Name, flaw, advice)}
}

// StrictNames reports whether the gate refuses each new name that isn't clean.
func (g *Gate) StrictNames() bool { return g.strictNames }

// logOtherCaller leaves a trace of a request under the grant of another caller, which writes no row [A9]. It returns the error
// that the caller may see.
func (g *Gate) logOtherCaller(ctx context.Context, t rules.Target, err error) error {
	other, ok := errors.AsType[rules.OtherCaller](err)
	if !ok {
		return err
	}
	message := "pawl: a request was refused, because its grant is for another caller"
	if other.Alike {
		message += ", whose name differs only by case, spaces, or invisible characters"
	}
	g.log.WarnContext(ctx, message, "grant", t.Use.Name, "operation", t.ID.String(),
		"principal", t.Caller.Principal, "tenant", t.Caller.Tenant, "identity_provider", t.Caller.IdentityProvider)
	return other.Refusal
}
