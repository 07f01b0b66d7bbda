package client

import (
	"context"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/api"
)

// Find returns the operation under a grant, of any caller. It needs the right operate or audit.
func (c *Client) Find(ctx context.Context, g pawl.Grant) (admin.Operation, error) {
	op, err := c.server.Find(ctx, g.Tenant, g.ID)
	return op.Read(), err
}

// Operations returns operations of all callers, the newest first, and the cursor of the next page, as
// [admin.List] does. It needs the right operate or audit. Leave out the filter's Tenants and Issuers: the limits
// of the bearer token select them.
func (c *Client) Operations(ctx context.Context, f admin.Filter) (operations []admin.Operation, next string, err error) {
	if f.Tenants != nil || f.Issuers != nil {
		return nil, "", driver.Errorf(driver.ErrInvalid, "a server can't select operations by tenant or issuer; use a bearer token that is limited to them")
	}
	if f.Statuses != nil && len(f.Statuses) == 0 || f.Kinds != nil && len(f.Kinds) == 0 {
		return nil, "", nil // in a query, an empty list would select all
	}
	page, err := c.server.Operations(ctx, f)
	for _, op := range page.Operations {
		operations = append(operations, op.Read())
	}
	return operations, page.Next, err
}

// History returns an operation and what happened to it, the first event first, as [admin.History] does. It needs
// the right operate or audit.
func (c *Client) History(ctx context.Context, operationID string) (admin.Operation, []admin.Event, error) {
	h, err := c.server.History(ctx, operationID)
	return h.Operation.Read(), h.Events, err
}

// Resolve records an operator's decision, as [admin.Resolve] does. It needs the right operate.
func (c *Client) Resolve(ctx context.Context, operationID string, r admin.Resolution) (admin.Operation, error) {
	op, err := c.server.Resolve(ctx, operationID, api.ResolutionOf(r))
	return op.Read(), err
}
