package pgstore

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"
)

// This file decides when a queue sends extra batches in parallel with its regular one. While a batch travels to
// a remote server and back, the server is idle, and pending requests gain nothing by waiting. If the time is
// instead spent on the server's work or its commits, fewer and larger batches are faster.

const (
	// maxLocalRoundTrip is the round-trip time up to which a queue sends no extra batches.
	maxLocalRoundTrip = 500 * time.Microsecond
	maxExtraBatches   = 7
	// extraBatchFactor scales the ratio of network time to server time. It is more than 1, because the server
	// time includes waits that batches can share, such as for the disk.
	extraBatchFactor = 5
)

// measureRoundTrip returns the network round-trip time to the server. It takes the fastest of several pings,
// because a busy machine delays some of them.
func measureRoundTrip(ctx context.Context, conn *pgx.Conn) time.Duration {
	const minPings, minDuration = 3, 30 * time.Millisecond
	shortest := time.Hour
	begun := time.Now()
	for try := 0; shortest > maxLocalRoundTrip && (try < minPings || time.Since(begun) < minDuration); try++ {
		sent := time.Now()
		if err := conn.Ping(ctx); err != nil {
			return 0 // not fatal: the store works without extra batches
		}
		shortest = min(shortest, time.Since(sent))
	}
	return shortest
}

// latencyStats tracks how long a queue's batches take. With the zero value, the queue sends no extra batches.
type latencyStats struct {
	roundTrip    time.Duration // the shortest round trip so far
	serverTime   time.Duration // moving average of a batch's duration beyond roundTrip
	lastFormedAt time.Time     // when the last batch was formed
}

// record adds the duration of a batch.
func (l *latencyStats) record(took time.Duration) {
	l.roundTrip = min(l.roundTrip, took)
	l.serverTime += (took - l.roundTrip - l.serverTime) / 8
}

// extraBatchLimit returns how many extra batches it takes to keep the server busy.
func (l *latencyStats) extraBatchLimit() int {
	if l.roundTrip <= maxLocalRoundTrip {
		return 0
	}
	return int(min(maxExtraBatches, extraBatchFactor*l.roundTrip/max(1, l.serverTime)))
}

// remainingGap returns how long the next extra batch must wait, given the number of extra batches in flight.
// Batches that are sent together also return together, and requests would wait for a whole round trip in
// between. From the second extra batch on, they are therefore spread over the round trip.
func (l *latencyStats) remainingGap(inFlight int) time.Duration {
	if inFlight == 0 {
		return 0
	}
	evenGap := (l.roundTrip + l.serverTime) / time.Duration(1+l.extraBatchLimit())
	return evenGap*7/10 - time.Since(l.lastFormedAt)
}

// usesExtraBatches reports whether the current latency calls for extra batches.
func (q *batchQueue) usesExtraBatches() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.latency.extraBatchLimit() > 0
}

// canSendExtra reports whether requests are pending and another extra batch is allowed. The caller must hold
// q.mu.
//
// An extra batch must leave half of the pool free. That way it delays no owner [G2], and if the server stops
// responding, the pool still has room for connections to its replacement.
func (q *batchQueue) canSendExtra() bool {
	return len(q.pending) > 0 && q.extraInFlight < q.latency.extraBatchLimit() &&
		q.store.poolSlots.staysHalfFree(q.extraInFlight)
}

// startExtraBatch sends the pending requests as an extra batch, if one is allowed now. It returns the delay
// after which to call it again, which is at most StoreCallTimeout. The caller must hold q.mu.
func (q *batchQueue) startExtraBatch() (nextCheck time.Duration) {
	nextCheck = q.store.identity.Timings.StoreCallTimeout
	// A goroutine that is delivering results is about to send the pending requests anyway, along with its
	// callers' next ones.
	if !q.canSendExtra() || q.completing.Load() > 0 {
		return nextCheck
	}
	if left := q.latency.remainingGap(q.extraInFlight); left > 0 {
		return min(left, nextCheck)
	}
	if batch := q.formExtraBatch(); batch != nil {
		q.store.running.Go(func() { q.sendExtraBatches(batch) })
	}
	return nextCheck
}

// formExtraBatch is like formBatch, and counts the batch as an extra one. The caller must hold q.mu.
func (q *batchQueue) formExtraBatch() []*rowRequest {
	batch := q.formBatch()
	if batch != nil {
		q.extraInFlight++
	}
	return batch
}

// sendExtraBatches sends batch, and then further extra batches while they are allowed. Each replaces the
// previous one, and so needs no gap.
func (q *batchQueue) sendExtraBatches(batch []*rowRequest) {
	for batch != nil {
		q.sendBatch(batch)
		batch = nil
		q.mu.Lock()
		q.extraInFlight--
		if q.canSendExtra() {
			batch = q.formExtraBatch()
		}
		q.mu.Unlock()
	}
}
