// Package access decides what a credential may see and do. The HTTP API and the commands translate their input to the calls of
// a [Session], and never call a store.
package access

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/core"
	"github.com/pawl-go/pawl/internal/desk"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/timings"
)

// The rights. Package service explains them.
const (
	Issue    = "issue"
	Revoke   = "revoke"
	Execute  = "execute"
	Evidence = "evidence"
	Operate  = "operate"
	Audit    = "audit"
	Approve  = "approve"
	OnBehalf = "on_behalf"
)

// Credential is what a bearer token stands for. The zero value may do nothing.
type Credential struct {
	Name   string
	Caller driver.Caller
	Rights []string
	Limits rules.Limits

	SignsPeopleIn bool
	Subject       string
	Groups        []string
	Unverified    bool
	OwnTenant     bool
	DisplayName   string
	Email         string
	Username      string
}

// Gates are what all sessions on a store share.
type Gates struct {
	store  driver.Store
	gate   *core.Gate
	tasks  *core.Gate // performs nothing itself
	signer driver.Signer
	desk   *desk.Desk   // can be nil
	log    *slog.Logger // nil is the default
}

// New returns the gates of a server. Tasks get a gate of their own, with the configuration c and the timings of kinds.
func New(ctx context.Context, gate *pawl.Gate, signer driver.Signer, c pawl.Config, kinds map[string]timings.Kind) (Gates, error) {
	c.Passive, c.StrictNames = true, core.Unseal(gate).StrictNames()
	tasks, err := pawl.New(ctx, gate.Store(), &c)
	if err != nil {
		return Gates{}, err
	}
	g := Gates{store: gate.Store(), gate: core.Unseal(gate), tasks: core.Unseal(tasks), signer: signer, log: c.Logger}
	g.tasks.Join(g.gate)
	g.tasks.RefuseTasks(g.gate.KindsWithoutTasks())
	return g, g.tasks.RegisterTasks(kinds)
}

// Session makes calls for one credential. What is outside its limits looks as if it didn't exist.
type Session struct {
	gates      Gates
	credential Credential

	// These fields are set only by Direct.
	direct   bool  // the user opened the store, and needs no permissions
	hasRules bool  // the session must enable its approval rules before it starts an action
	gateErr  error // why the session can only inspect and resolve operations
	deskErr  error // why the session can't use approval requests
}

// As returns the session of a credential.
func (g Gates) As(c Credential) *Session {
	g.gate, g.tasks = g.gate.Within(c.Limits), g.tasks.Within(c.Limits)
	return &Session{gates: g, credential: c}
}

// Need returns ErrRefused unless the credential has a right. Each call checks its own right. Use Need to refuse a request before
// you read it.
func (s *Session) Need(right string) error {
	switch rights := s.credential.Rights; {
	case s.direct && right != Audit && right != Operate:
		return s.gateErr
	case s.direct || slices.Contains(rights, right), right == Audit && slices.Contains(rights, Operate):
		return nil
	}
	return driver.Errorf(driver.ErrRefused, "this credential needs the right %s for that", right)
}

// caller checks a right, and returns who a request is from: the credential's own caller, or the named one.
func (s *Session) caller(right string, named *api.Caller) (driver.Caller, error) {
	caller := s.credential.Caller
	if named != nil {
		caller = driver.Caller(*named)
	}
	switch err := s.Need(right); {
	case err != nil:
		return caller, err
	case s.direct:
		caller.Principal = cmp.Or(caller.Principal, s.credential.Caller.Principal)
	case named != nil && s.Need(OnBehalf) != nil:
		return caller, driver.Errorf(driver.ErrRefused, "this credential can't name a caller; leave it out, or use a credential with the right %s", OnBehalf)
	}
	if caller.Principal == "" {
		return caller, invalid("name the user: in the field caller, in the header Pawl-Principal, or on a command line with --by or --for")
	}
	return rules.NormalCaller(caller)
}

// Check confirms a write to a store, and reads its facts. They tell nothing about a caller, so they need no credential.
func Check(ctx context.Context, s driver.Store) (facts driver.Facts, purgeOverdue time.Duration, err error) {
	if facts, err = s.Check(ctx); err != nil {
		return facts, 0, err
	}
	lag, err := s.Purge(ctx, 0) // deletes nothing
	return facts, lag.Overdue, err
}

// Realm returns the name of a store.
func Realm(s driver.Store) string { return s.Identity().Realm }

// Ready returns an error unless the store confirms a write and gives its guarantees.
func (g Gates) Ready(ctx context.Context) error {
	facts, err := g.store.Check(ctx)
	if err == nil && len(facts.Problems) > 0 {
		err = driver.Errorf(driver.ErrMisconfigured, "the store doesn't give its guarantees: %s", strings.Join(facts.Problems, "; "))
	}
	return err
}

func invalid(format string, args ...any) error {
	return driver.Errorf(driver.ErrInvalid, format, args...)
}
