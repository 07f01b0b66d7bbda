package access

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/core"
	"github.com/pawl-go/pawl/internal/desk"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/spelling"
)

// DirectOptions configure a direct session. All fields are optional.
type DirectOptions struct {
	User        string // recorded as the actor, unless a call names another user
	Policy      Policy
	Signer      driver.Signer // signs the grants that ask for a signature
	CallTimeout time.Duration // how long an action can take; the default is the store's
}

// Direct returns the session of a user who opened the store, and so can read and write all of it anyway. The session has
// all permissions, and two abilities that no credential can get: it reads the status of any caller's operation, and it
// uses a grant without naming the grant's caller.
//
// Only Ask, Issue, and AdmitTask enable the policy's approval rules in the store. If a gate can't start on the store, the
// session can still inspect and resolve operations, and its other calls return the reason.
func Direct(ctx context.Context, store driver.Store, o DirectOptions) *Session {
	s := &Session{
		gates:      Gates{store: store, signer: o.Signer},
		credential: Credential{Caller: driver.Caller{Principal: o.User}},
		direct:     true,
		hasRules:   len(o.Policy.Rules) > 0,
	}
	config := core.Config{Passive: true, Quiet: true, StrictNames: o.Policy.StrictNames, CallTimeout: o.CallTimeout}
	gate, err := core.New(ctx, store, config, nil)
	if err != nil {
		s.gateErr = err
		s.deskErr = err
		return s
	}
	s.gates.gate = gate
	s.gates.tasks = gate
	s.gates.desk, s.deskErr = o.Policy.applyTo(gate)
	return s
}

// CanAdmit returns an error unless a gate can start on the store, and the store confirms a write in time. The write changes no data.
func CanAdmit(ctx context.Context, s driver.Store) (driver.Facts, error) {
	t := s.Identity().Timings
	writing, cancel := context.WithTimeout(ctx, rules.WriteBound(&t))
	defer cancel()
	f, err := s.Check(writing)
	if err != nil {
		return f, fmt.Errorf("the store can't admit operations: %w", err)
	}
	if len(f.Problems) > 0 {
		return f, driver.Errorf(driver.ErrMisconfigured, "the store can't admit operations: %s", strings.Join(f.Problems, "; "))
	}
	gate, err := core.New(ctx, s, core.Config{Passive: true}, nil) // [A2] it refuses rows that were written with another secret
	if err != nil {
		return f, err
	}
	return f, gate.Close()
}

// Notices returns the notices of a store. No credential can reach them.
func Notices(ctx context.Context, s driver.Store, limit int) ([]driver.Notice, error) {
	notices, err := s.(driver.Notifier).Notices(ctx, limit)
	ofRequests, failed := desk.NoticesOf(s).Failed(ctx, limit)
	notices = append(notices, ofRequests...)
	slices.SortStableFunc(notices, func(a, b driver.Notice) int { return a.DueAt.Compare(b.DueAt) })
	return notices[:min(limit, len(notices))], cmp.Or(err, failed)
}

// RetryNotices makes the notices of a store due now, and returns how many.
func RetryNotices(ctx context.Context, s driver.Store) (int, error) {
	n, err := s.(driver.Notifier).RetryNotices(ctx)
	ofRequests, failed := desk.NoticesOf(s).Retry(ctx)
	return n + ofRequests, cmp.Or(err, failed)
}

// Release lets a kind run without an approval again. No credential can do that.
func Release(ctx context.Context, s driver.Store, kind string) error {
	if guarded, err := s.(driver.Approver).Guarded(ctx); err != nil || !slices.Contains(guarded, kind) {
		return cmp.Or(err, driver.Errorf(driver.ErrNotFound, "the kind %q needs no approval; these kinds need one: %q", kind, guarded))
	}
	return s.(driver.Approver).Release(ctx, kind)
}

// directCaller returns who a direct session's request is for. The default is the grant's caller, never the user.
func (s *Session) directCaller(ctx context.Context, r api.Request) (*api.Caller, error) {
	named := cmp.Or(r.Caller, &api.Caller{})
	grant, granted := r.Under["grant"]
	if !granted && named.Principal == "" {
		return nil, invalid("say with --for who the action is for: the same key of another principal is another action")
	}
	if named.Principal != "" {
		return named, nil
	}
	switch k, err := s.findGrant(ctx, named.Tenant, grant); {
	case err != nil:
		return nil, err
	case k.Operation != nil && k.Operation.Erased != nil:
		return nil, invalid("the grant %q was used, and its caller was erased; name the caller with --for", grant)
	case k.Operation != nil:
		return new(api.Caller(k.Operation.Caller)), nil
	case k.Request != nil:
		return new(api.Caller(k.Request.For)), nil
	case k.Grant != nil:
		return new(api.Caller(k.Grant.For)), nil
	}
	return nil, rules.Refused(rules.ReasonGrant, "there is no grant %s in this store; check the ID, and add --tenant if the grant has one", rules.Named(grant))
}

// NameCounts counts idempotency keys and approval IDs.
type NameCounts struct {
	All, Unclean int  // Unclean counts those that aren't normalized
	Partial      bool // the store has older ones, which weren't read
}

// CountNames counts the names of a store's newest operations, and of the unused ones among its newest grants. After an error,
// such as the end of ctx, the numbers are those so far.
func CountNames(ctx context.Context, s driver.Store) (n NameCounts, _ error) {
	for _, rows := range []driver.Rows{driver.AllOperations, driver.AllGrants} {
		read := 0
		err := core.Scan(ctx, s.(driver.Scanner), driver.Scan{Of: rows}, func(b driver.Brief) bool {
			if read == rowsRead {
				n.Partial = true
				return false
			}
			read++
			if !b.Used && (b.Issuer == "" || b.Issuer == Realm(s)) {
				n.All++
				if spelling.Flaw(b.Name) != "" {
					n.Unclean++
				}
			}
			return true
		})
		if err != nil {
			return n, err
		}
	}
	return n, nil
}
