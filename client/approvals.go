package client

import (
	"context"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/internal/api"
)

// Ask asks people to approve an action under the server's rules, and returns its grant if they did. It needs the right execute.
// See [approvals.Desk.Ask].
func (c *Client) Ask(ctx context.Context, r approvals.Request) (pawl.Grant, error) {
	body, err := api.AskOf(r)
	if err == nil {
		_, err = c.server.Ask(ctx, body)
	}
	if err != nil {
		return pawl.Grant{}, err
	}
	return pawl.Grant{Tenant: r.For.Tenant, ID: r.ID}, nil
}

// Review returns a request for approval. With the right execute, callers see their own requests. With approve, they also see those
// for their role, and with audit, all. See [approvals.Desk.Get].
func (c *Client) Review(ctx context.Context, by pawl.Caller, id string) (approvals.Review, error) {
	return c.server.Review(ctx, id, api.By(by).Caller)
}

// List lists the requests for approval that [Client.Review] returns. See [approvals.Desk.List].
func (c *Client) List(ctx context.Context, by pawl.Caller, f approvals.Filter) (reviews []approvals.Review, next string, err error) {
	if f.Kinds != nil && len(f.Kinds) == 0 { // a query can't say that
		return nil, "", nil
	}
	list, err := c.server.Reviews(ctx, f, api.By(by).Caller)
	return list.Approvals, list.Next, err
}

// Count counts the waiting requests on all pages of [Client.List]. See [approvals.Desk.Count]. A server of 79cae87 or older
// refuses it with ErrInvalid.
func (c *Client) Count(ctx context.Context, by pawl.Caller, f approvals.Filter) (approvals.Counts, error) {
	none := approvals.Counts{Kinds: map[string]int{}}
	if f.Kinds != nil && len(f.Kinds) == 0 { // a query can't say that
		return none, nil
	}
	f.Order = approvals.ByExpiry // only this order has the counts
	f.Cursor = ""
	f.Limit = 1
	list, err := c.server.Reviews(ctx, f, api.By(by).Caller)
	if list.Counts == nil {
		return none, err
	}
	return *list.Counts, err
}

// Approve says yes to a request, as the person saw it. It needs the right approve. See [approvals.Desk.Approve].
func (c *Client) Approve(ctx context.Context, by pawl.Caller, seen, why string) (approvals.Review, error) {
	return c.server.Answer(ctx, api.Answer{Seen: seen, Approve: new(true), Why: why, From: api.By(by)})
}

// Deny says no to a request, which ends it. It needs the right approve. See [approvals.Desk.Deny].
func (c *Client) Deny(ctx context.Context, by pawl.Caller, seen, why string) (approvals.Review, error) {
	return c.server.Answer(ctx, api.Answer{Seen: seen, Approve: new(false), Why: why, From: api.By(by)})
}

// Withdraw ends the asker's own request. It needs the right execute. See [approvals.Desk.Withdraw].
func (c *Client) Withdraw(ctx context.Context, by pawl.Caller, id, why string) (approvals.Review, error) {
	return c.server.Withdraw(ctx, api.Withdrawal{ID: id, Why: why, From: api.By(by)})
}
