package main

import (
	"context"
	"errors"

	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/cmd/pawl/internal/display"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/access"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/rules"
)

type eraseCommand struct {
	storeFlags
	callerOperationRef
	Revision int `placeholder:"N" help:"The revision of the key or the approval request. It is required if there are several."`
	actorFlags
}

// Run erases the personal data of one operation, or of an approval request that has no operation. Erasure is final, so
// it rejects a name that can mean several of them.
func (c *eraseCommand) Run(ctx context.Context) error {
	if err := rules.CheckRevisionNumber(c.Revision); err != nil {
		return err
	}
	return c.withStore(ctx, func(s driver.Store) error {
		session := access.Direct(ctx, s, access.DirectOptions{User: "operator"})
		id, err := c.revision(c.Revision).findErasable(ctx, session)
		if err != nil {
			return err
		}
		if c.Revision == 0 {
			if err := c.checkNoLaterRevision(ctx, session); err != nil {
				return err
			}
		}
		if err := admin.Erase(c.contextWithActor(ctx), s, id); err != nil {
			return err
		}
		display.Printf("The personal data of operation %s is erased. The grant or key stays used.\n", id)
		display.Printf("Copies can remain in the database's files, logs, and backups; " +
			"see docs/operating/retention.md#erase-personal-data.\n")
		return nil
	})
}

func (c *eraseCommand) checkNoLaterRevision(ctx context.Context, b backend) error {
	second := c.revision(2)
	_, err := second.findErasable(ctx, b)
	if rules.IsVerdict(err) { // it doesn't exist, or the name is too long to have revisions
		return nil
	}
	if err != nil {
		return err
	}
	return driver.Errorf(driver.ErrInvalid, "nothing was erased, because %q exists too, and can hold the same data; "+
		"erase each revision, with --revision 1, --revision 2, and so on, until one isn't found", second.ID)
}

// findErasable returns the operation ID that the name stands for: as an ID, a grant, a request, or the caller's key.
// Among those, it prefers the one that isn't erased yet, and returns ErrInvalid if two aren't.
func (ref callerOperationRef) findErasable(ctx context.Context, b backend) (string, error) {
	named, namedErr := ref.findOperationOrRequest(ctx, b)
	if namedErr != nil && !errors.Is(namedErr, driver.ErrNotFound) {
		return "", namedErr
	}
	list, keyErr := b.FindByKey(ctx, api.KeyLookup{Key: ref.ID, For: ref.For, Tenant: ref.Tenant})
	if keyErr != nil && !rules.IsVerdict(keyErr) {
		return "", keyErr
	}
	if len(list.Operations) == 0 {
		return named.ID, ref.explainMissingKey(namedErr, keyErr)
	}
	keyed := list.Operations[0]
	switch {
	case namedErr != nil || named.Erased:
		return keyed.ID, nil
	case keyed.Erased:
		return named.ID, nil
	}
	return "", driver.Errorf(driver.ErrInvalid, "nothing was erased, because %q names the operation %s, "+
		"and as an idempotency key, the operation %s; give the one that you mean, without --for",
		ref.ID, named.ID, keyed.ID)
}

// findOperationOrRequest returns the operation with this ID or grant. For a request without one, it sets only the ID.
func (ref callerOperationRef) findOperationOrRequest(ctx context.Context, b backend) (api.OperatorOperation, error) {
	h, historyErr := ref.findHistoryOfGrant(ctx, b)
	if !errors.Is(historyErr, driver.ErrNotFound) {
		return h.Operation, historyErr
	}
	r, err := ref.findRequest(ctx, b)
	if err != nil {
		return api.OperatorOperation{}, err
	}
	if r.ID == "" {
		return api.OperatorOperation{}, historyErr
	}
	h.Operation.ID = r.OperationID
	return h.Operation, checkForFlag(ref.ID, ref.For, r.For)
}
