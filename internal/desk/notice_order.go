package desk

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/wait"
)

// This file decides which notices are sent next. The store lists them oldest first. But every request gets a notice even if no
// sender runs, so the first sender can find the whole history in its queue. An approver must not wait for that.

// pendingNotices holds the due notices of pending requests, which overtake a backlog.
type pendingNotices struct {
	mu      sync.Mutex
	ids     []driver.OperationID // the oldest first
	scanned wait.Stopwatch       // since the last scan ended
	pause   time.Duration        // until the next one
}

// pausePerScan keeps the scans of very many pending requests from using more than a tenth of the sender's time.
const pausePerScan = 10

func hasDueNotice(k driver.Known) bool {
	q := k.Request
	return q != nil && !q.NoticeAt.IsZero() && !k.Now.Before(q.NoticeAt)
}

// nextDue returns the IDs of up to limit requests whose notices are due.
func (n Notices) nextDue(ctx context.Context, limit int) (ids []driver.OperationID, _ error) {
	due, err := n.list(ctx, false, limit)
	if err != nil {
		return nil, err
	}
	ended := func(k driver.Known) bool { return !k.Progress().Waiting }
	if len(due) == limit && slices.ContainsFunc(due, ended) { // a pending request can be further back in the queue
		ids, _ = n.takePending(ctx, limit) // if the scan fails, the queue must still advance, and the next round tries again
	}
	for _, k := range due {
		if len(ids) < limit && !slices.Contains(ids, k.Request.ID) {
			ids = append(ids, k.Request.ID)
		}
	}
	return ids, nil
}

// takePending returns the IDs of up to limit pending requests whose notices were due at the last scan.
func (n Notices) takePending(ctx context.Context, limit int) ([]driver.OperationID, error) {
	p := n.pending
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.ids) == 0 && p.scanned.Elapsed() >= p.pause {
		took := wait.Start()
		var due []driver.Position
		err := n.eachWaiting(ctx, func(k driver.Known) error {
			if hasDueNotice(k) {
				due = append(due, driver.Position{At: k.Request.NoticeAt, ID: k.Request.ID})
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
		slices.SortFunc(due, func(a, b driver.Position) int { return rules.NewestFirst(b, a) })
		p.ids, p.scanned, p.pause = rules.IDsOf(due), wait.Start(), pausePerScan*took.Elapsed()
	}
	taken := slices.Clone(p.ids[:min(limit, len(p.ids))])
	p.ids = p.ids[len(taken):]
	return taken, nil
}

// eachWaiting calls visit for the pending requests of all tenants.
func (n Notices) eachWaiting(ctx context.Context, visit func(driver.Known) error) error {
	return n.desk.eachInStore(ctx, driver.RequestFilter{Stage: driver.StageWaiting}, visit)
}
