package bench

import (
	"context"
	"errors"
	"fmt"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/internal/bench"
)

// grantWorkload returns a workload that runs each operation with a stored grant. Issuing the grants isn't measured.
func grantWorkload(p *bench.Pawl) *bench.Workload {
	return &bench.Workload{
		Name: "Pawl, with a stored grant",
		Prepare: func(ctx context.Context, from, to int) error {
			return bench.Each(ctx, from, to, func(ctx context.Context, n int) error {
				_, err := p.Issue(ctx, pawl.Approval{
					ID: fmt.Sprint("ticket-", n), By: "bob", For: bench.Alice(), Intent: bench.NewCredit(),
				})
				return err
			})
		},
		Do: func(ctx context.Context, n int) error {
			return p.Complete(ctx, pawl.Grant{ID: fmt.Sprint("ticket-", n)})
		},
	}
}

// rejectionWorkload returns a workload that measures rejections. Each request names a different grant that doesn't
// exist.
func rejectionWorkload(p *bench.Pawl) *bench.Workload {
	return &bench.Workload{Name: "Pawl, a new rejection", Do: func(ctx context.Context, n int) error {
		err := p.Complete(ctx, pawl.Grant{ID: fmt.Sprint("none-", n)})
		if errors.Is(err, pawl.ErrRefused) {
			return nil
		}
		return fmt.Errorf("the request should have been rejected: %w", err)
	}}
}
