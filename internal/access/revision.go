package access

import (
	"context"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/core"
	"github.com/pawl-go/pawl/internal/rules"
)

// WithoutRevision returns x for the name x/2, if its record is linked to x as a revision, and otherwise name. Pass only
// a record that the session has read.
func (s *Session) WithoutRevision(ctx context.Context, operationID, name string) (string, error) {
	if err := s.Require(s.readPermission()); err != nil {
		return "", err
	}
	first, n := rules.SplitRevisionName(name)
	if n == 1 {
		return name, nil
	}
	id, err := parseID(operationID)
	if err != nil {
		return "", err
	}
	chain, err := s.findChain(ctx, id)
	if err != nil || chain.Previous() == nil {
		return name, err
	}
	return first, nil
}

// findChain returns the revisions of the action with this ID, whatever the credential's limits are.
func (s *Session) findChain(ctx context.Context, id driver.OperationID) (rules.Chain, error) {
	known, err := s.gates.store.Find(ctx, id)
	if err != nil {
		return rules.Chain{}, err
	}
	return core.FindChain(ctx, s.gates.store, known)
}

// findLiveRevision returns another revision of an action that has taken effect, or still can, or nil.
func (s *Session) findLiveRevision(ctx context.Context, id driver.OperationID) (*driver.Revision, error) {
	chain, err := s.findChain(ctx, id)
	if err != nil || chain.LiveOther() == nil {
		return nil, err
	}
	other := chain.LiveOther().Describe(new(s.gates.store.Identity()))
	other.Result = "" // reading a result needs Audit
	return s.limitRevision(ctx, &other)
}

// limitRevision returns what the credential's limits let it see of r, which can be nil.
func (s *Session) limitRevision(ctx context.Context, r *driver.Revision) (*driver.Revision, error) {
	if r == nil || s.credential.Limits.AllowsEverything() {
		return r, nil
	}
	id, err := parseID(r.OperationID)
	if err != nil {
		return nil, err
	}
	known, err := s.find(ctx, id)
	if err != nil {
		return nil, err
	}
	if known.Operation == nil && known.Request == nil && known.Grant == nil {
		return rules.HiddenRevision(r.Number), nil
	}
	return r, nil
}
