package toolcall

import (
	"context"
	"testing"
	"time"

	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/wait"
)

// delayedBackend reads the request for a long poll at once, but returns it only after a delay.
type delayedBackend struct {
	Backend
	delay time.Duration
}

func (b delayedBackend) AwaitReview(
	ctx context.Context, id string, c *api.Caller, _ time.Duration,
) (approvals.Review, error) {
	r, err := b.Review(ctx, id, c)
	wait.Sleep(ctx, b.delay)
	return r, err
}

// The job's first read starts before the approval, and returns during the second call.
func TestSlowPollDoesNotHideAnApproval(t *testing.T) {
	withFixture(t, func(w *fixture) {
		w.wrap = func(b Backend) Backend { return delayedBackend{Backend: b, delay: w.options.Wait * 3 / 2} }
		w.callWithApproval("succeeded", "write", writeA)
		w.equal("calls", w.callArgs(), writeA)
	})
}
