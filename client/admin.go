package client

import (
	"context"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/api"
)

// Find returns the operation that used a grant, whoever its caller is. It requires the operate or audit permission.
//
// If no operation used the store's own grant, g.ID can be the ID of a grant from another issuer that the server
// accepts. If several of those have used the ID, the error is ErrInvalid, and lists the operations.
func (c *Client) Find(ctx context.Context, g pawl.Grant) (admin.Operation, error) {
	uses, err := c.server.FindByGrant(ctx, g.Tenant, g.ID)
	if err != nil {
		return admin.Operation{}, err
	}
	if uses.HasOwn() {
		return uses.Operations[0].ToPublic(), nil
	}
	op, err := uses.Only(g.ID)
	return op.ToPublic(), err
}

// Operations returns a page of all callers' operations, newest first, and the cursor of the next page. See
// [admin.List]. It requires the operate or audit permission.
//
// The bearer token determines which tenants and issuers are visible. If the filter sets Tenants or Issuers, the error
// is ErrInvalid.
func (c *Client) Operations(
	ctx context.Context, f admin.Filter,
) (operations []admin.Operation, next string, err error) {
	if f.Tenants != nil || f.Issuers != nil {
		return nil, "", driver.Errorf(driver.ErrInvalid,
			"a server can't select operations by tenant or issuer; use a bearer token that is limited to them")
	}
	if f.Statuses != nil && len(f.Statuses) == 0 || f.Kinds != nil && len(f.Kinds) == 0 {
		return nil, "", nil // an empty list matches nothing, but in a URL query it would match everything
	}
	page, err := api.FillOperations(ctx, c.server.Operations, f)
	for _, op := range page.Operations {
		operations = append(operations, op.ToPublic())
	}
	return operations, page.Next, err
}

// History returns an operation and its events, oldest first. It requires the operate or audit permission. See
// [admin.History].
func (c *Client) History(ctx context.Context, operationID string) (admin.Operation, []admin.Event, error) {
	h, err := c.server.History(ctx, operationID)
	return h.Operation.ToPublic(), h.Events, err
}

// Resolve records the outcome that an operator has determined. It requires the operate permission. See [admin.Resolve].
func (c *Client) Resolve(ctx context.Context, operationID string, r admin.Resolution) (admin.Operation, error) {
	op, err := c.server.Resolve(ctx, operationID, api.ResolutionOf(r))
	return op.ToPublic(), err
}
