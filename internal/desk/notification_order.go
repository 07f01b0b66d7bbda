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

// This file selects the notifications to send next. The store lists them oldest first. But notifications are queued
// even while no sender runs, so the first sender can find a large backlog about requests that have ended. Pending
// requests go ahead of that backlog, so that approvers are notified promptly.

// A priorityQueue caches the IDs of the pending requests whose notifications were due at the last scan.
type priorityQueue struct {
	mu           sync.Mutex
	ids          []driver.OperationID // oldest first
	sinceScan    wait.Stopwatch       // started when the last scan ended
	scanInterval time.Duration        // the minimum delay before the next scan
}

// scanIntervalFactor is the ratio of the delay after a scan to the scan's duration. It keeps scans from using more than
// a tenth of the sender's time.
const scanIntervalFactor = 10

func hasDueNotification(known driver.Known) bool {
	req := known.Request
	return req != nil && !req.NoticeAt.IsZero() && !known.Now.Before(req.NoticeAt)
}

// nextDue returns the IDs of up to limit requests whose notifications are due.
func (n Outbox) nextDue(ctx context.Context, limit int) (ids []driver.OperationID, _ error) {
	due, err := n.listQueue(ctx, false, limit)
	if err != nil {
		return nil, err
	}
	ended := func(known driver.Known) bool { return !known.Progress().Waiting }
	if len(due) == limit && slices.ContainsFunc(due, ended) { // a pending request can be further back in the queue
		// Ignore a failed scan. The queue must still advance, and the next round scans again.
		ids, _ = n.takePending(ctx, limit)
	}
	for _, known := range due {
		if len(ids) < limit && !slices.Contains(ids, known.Request.ID) {
			ids = append(ids, known.Request.ID)
		}
	}
	return ids, nil
}

// takePending removes and returns up to limit IDs from the priority queue. If the queue is empty and the scan interval
// has elapsed, it first refills the queue from all pending requests.
func (n Outbox) takePending(ctx context.Context, limit int) ([]driver.OperationID, error) {
	queue := n.pending
	queue.mu.Lock()
	defer queue.mu.Unlock()
	if len(queue.ids) == 0 && queue.sinceScan.Elapsed() >= queue.scanInterval {
		took := wait.Start()
		var due []driver.Position
		err := n.forEachPending(ctx, func(known driver.Known) error {
			if hasDueNotification(known) {
				due = append(due, driver.Position{At: known.Request.NoticeAt, ID: known.Request.ID})
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
		slices.SortFunc(due, func(a, b driver.Position) int { return rules.NewestFirst(b, a) })
		queue.ids, queue.sinceScan, queue.scanInterval =
			rules.IDsOf(due), wait.Start(), scanIntervalFactor*took.Elapsed()
	}
	taken := slices.Clone(queue.ids[:min(limit, len(queue.ids))])
	queue.ids = queue.ids[len(taken):]
	return taken, nil
}

// forEachPending calls visit for the pending requests of all tenants.
func (n Outbox) forEachPending(ctx context.Context, visit func(driver.Known) error) error {
	return n.desk.forEachInStore(ctx, driver.RequestFilter{Stage: driver.StageWaiting}, visit)
}
