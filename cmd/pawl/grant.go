package main

import (
	"cmp"
	"context"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/cmd/pawl/internal/display"
	"github.com/pawl-go/pawl/internal/api"
)

// actorFlags identify the user to record as having run a command.
type actorFlags struct {
	By string `env:"PAWL_BY" help:"The user to record as performing this command. The default is your username or, on a server, the caller that your bearer token identifies."`
}

type issueCommand struct {
	backendFlags
	outputFlags
	actorFlags
	ID               string        `arg:"" help:"An ID that you choose for the grant, such as ticket-42. Never reuse an ID for a different action."`
	For              string        `required:"" help:"The principal (user or service) that may use the grant."`
	Tenant           string        `help:"The principal's tenant."`
	IdentityProvider string        `help:"The principal's identity provider."`
	Kind             string        `required:"" help:"The kind of action, such as credit.create."`
	Details          string        `required:"" placeholder:"JSON" help:"The details of the action, as a JSON object."`
	Lifetime         time.Duration `default:"15m" help:"How long the grant is valid."`
	Keys             string        `placeholder:"FILE" help:"Also sign the grant with the keys in this file. The output then has the field token, which a script can read with --json."`
	Signed           bool          `help:"On a server, also sign the grant with the server's keys. The output then has the field token, which a script can read with --json."`
}

type grantView struct {
	Grant     string        `json:"grant"`
	Tenant    string        `json:"tenant,omitempty"`
	ExpiresAt time.Time     `json:"expires_at,omitzero"`
	Token     display.Token `json:"token,omitempty"`
}

// Run issues a grant and prints it. It is idempotent: running the same command again prints the same grant.
func (c *issueCommand) Run(ctx context.Context) error {
	if err := checkExpanded(c.ID); err != nil {
		return err
	}
	intent, err := pawl.NewIntent(c.Kind, []byte(c.Details))
	approval, approvalErr := api.ApprovalOf(pawl.Approval{
		ID: c.ID, By: c.By, Intent: intent, Lifetime: c.Lifetime,
		For: pawl.Caller{Principal: c.For, Tenant: c.Tenant, IdentityProvider: c.IdentityProvider},
	}, c.Signed || c.Keys != "")
	if err = cmp.Or(err, approvalErr); err != nil {
		return err
	}
	c.signingKeysFile = c.Keys
	c.startsActions = true
	return c.withBackend(ctx, func(b backend) error {
		issued, err := b.Issue(ctx, approval)
		if err != nil {
			return err
		}
		token := display.Token(issued.Under["token"])
		return c.printFields(grantView{Grant: c.ID, Tenant: c.Tenant, ExpiresAt: issued.ExpiresAt, Token: token})
	})
}

type grantsCommand struct {
	backendFlags
	outputFlags
	Status []string `help:"Filter by status: open, expired, or invalidated."`
	listFlags
}

// wantedGrants is the smallest number of grants on a page that isn't the last.
const wantedGrants = 100

// Run prints one page of unused grants. The server scans a bounded number for each call, so that can take many calls.
func (c *grantsCommand) Run(ctx context.Context) error {
	return c.withBackend(ctx, func(b backend) error {
		list := api.GrantList{Grants: []api.Grant{}, Next: c.Cursor}
		for {
			page, err := b.UnusedGrants(ctx,
				api.GrantFilter{Statuses: c.Status, Kinds: c.Kind, Tenants: c.Tenant, Cursor: list.Next})
			if err != nil {
				return err
			}
			list.Grants, list.Next = append(list.Grants, page.Grants...), page.Next
			if list.Next == "" || len(list.Grants) >= wantedGrants {
				break
			}
		}
		return c.print(list, display.Grants(list))
	})
}
