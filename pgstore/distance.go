package pgstore

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"
)

// While a group is on its way to a distant server and back, the server has nothing to do, and the requests that wait gain nothing.
// So a queue then sends extra groups. If the time goes into the server's work or into its commits, fewer and larger groups are faster.

const (
	nearby    = 500 * time.Microsecond // up to this round trip, there are no extra groups
	mostExtra = 7
	eagerness = 5 // more than 1, because the work includes waits, as for the disk, which groups can share
)

// measureDistance returns the time of a round trip in which the server does nothing. A busy machine makes some of them longer.
func measureDistance(ctx context.Context, conn *pgx.Conn) time.Duration {
	const fewestTries, enough = 3, 30 * time.Millisecond
	shortest := time.Hour
	begun := time.Now()
	for try := 0; shortest > nearby && (try < fewestTries || time.Since(begun) < enough); try++ {
		sent := time.Now()
		if err := conn.Ping(ctx); err != nil {
			return 0 // the store is open by now, and works without extra groups
		}
		shortest = min(shortest, time.Since(sent))
	}
	return shortest
}

// pace is what a queue knows about the time of its groups. With the zero value, it sends no extra ones.
type pace struct {
	distance time.Duration // the shortest round trip
	work     time.Duration // how much longer groups have taken lately
	formed   time.Time     // of the last group
}

// note adds the time of a group.
func (p *pace) note(took time.Duration) {
	p.distance = min(p.distance, took)
	p.work += (took - p.distance - p.work) / 8
}

// extra returns how many extra groups keep the server busy.
func (p *pace) extra() int {
	if p.distance <= nearby {
		return 0
	}
	return int(min(mostExtra, eagerness*p.distance/max(1, p.work)))
}

// gapLeft returns how long another extra group must wait, if so many are under way. Groups that leave together also return
// together, and requests would wait for a whole round trip in between. So from the second one on, they keep a gap.
func (p *pace) gapLeft(underWay int) time.Duration {
	if underWay == 0 {
		return 0
	}
	even := (p.distance + p.work) / time.Duration(1+p.extra())
	return even*7/10 - time.Since(p.formed)
}

// isDistant reports whether the queue sends extra groups at present.
func (q *queue) isDistant() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.pace.extra() > 0
}

// hasRoom reports whether requests wait, and another extra group can be under way. The caller holds mu.
//
// An extra group leaves half of the pool free. So it delays no owner [G2], and if the server vanishes, there is still room for
// connections to the next one.
func (q *queue) hasRoom() bool {
	return len(q.waiting) > 0 && q.extra < q.pace.extra() && q.store.line.halfFree(q.extra)
}

// startExtra sends the requests that wait as an extra group, if it may. It returns when to call it again, at the latest after
// StoreCallTimeout. The caller holds mu.
func (q *queue) startExtra() (again time.Duration) {
	again = q.store.identity.Timings.StoreCallTimeout
	if !q.hasRoom() || q.answering.Load() > 0 { // that sender takes them in a moment, along with those that follow
		return again
	}
	if left := q.pace.gapLeft(q.extra); left > 0 {
		return min(left, again)
	}
	if group := q.formExtra(); group != nil {
		q.store.running.Go(func() { q.serveExtra(group) })
	}
	return again
}

// formExtra is form for an extra group.
func (q *queue) formExtra() []*request {
	group := q.form()
	if group != nil {
		q.extra++
	}
	return group
}

// serveExtra sends extra groups, for as long as there is room for them. Each takes the place of the last one, and so needs no gap.
func (q *queue) serveExtra(group []*request) {
	for group != nil {
		q.deliver(group)
		group = nil
		q.mu.Lock()
		q.extra--
		if q.hasRoom() {
			group = q.formExtra()
		}
		q.mu.Unlock()
	}
}
