package server

import (
	"context"
	"fmt"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/internal/core"
	"github.com/pawl-go/pawl/internal/desk"
)

// openDesk returns a desk with the configured rules, and writes nothing. A check gets nil.
func (p *process) openDesk(ctx context.Context, gate *pawl.Gate) (*approvals.Desk, error) {
	d, err := desk.New(core.Unseal(gate), p.started.Rules())
	if err != nil {
		return nil, err
	}
	p.desk = d
	d.SetPeople(p.callers.Load().approvers.people)
	unruled, err := d.Unruled(ctx)
	for _, kind := range unruled {
		p.warn(fmt.Sprintf("the kind %s needs an approval, and this server has no rule for it; add one to approvals, or run pawl release %[1]s", kind))
	}
	if err != nil || p.checking {
		return nil, err
	}
	var public approvals.Desk
	core.SealInto(&public, d)
	return &public, nil
}
