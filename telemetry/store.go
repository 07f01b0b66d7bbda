package telemetry

import (
	"context"
	"database/sql"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/access"
	"github.com/pawl-go/pawl/internal/rules"
)

const (
	storeCacheTTL     = 10 * time.Second // limits the load on the store, however often /metrics is scraped
	storeCheckTimeout = 5 * time.Second  // half of Prometheus's default scrape timeout
)

// A pooledStore is a store that reports connection pool statistics.
type pooledStore interface{ Stats() sql.DBStats }

// A storeCollector queries a store when its metrics are scraped. All instances that share a store report the same
// operation counts, so the metrics are labeled with the store's name (realm).
type storeCollector struct {
	store driver.Store

	up, stopped, problems, purgeLag, paused *prometheus.Desc

	// Operations.
	open, oldestOpen, stalled                      *prometheus.Desc
	oldestPending, oldestNotPending                *prometheus.Desc
	needsReconciliation, oldestNeedsReconciliation *prometheus.Desc

	// Approval requests and notifications.
	pendingApprovals, oldestPendingApproval *prometheus.Desc
	expiring, expired, undelivered          *prometheus.Desc

	// The connection pool.
	maxConnections, connectionsInUse       *prometheus.Desc
	connectionWaits, connectionWaitSeconds *prometheus.Desc

	mu     sync.Mutex // guards the cached result below
	readAt time.Time
	facts  storeFacts
}

type storeFacts struct {
	up       bool
	stopped  bool
	problems int

	hasOperationCounts bool
	driver.Facts
	overdue time.Duration // how far the purge is behind

	hasBacklog bool
	backlog    access.Backlog

	paused []string // the kinds that an operator has paused
}

func newStoreCollector(store driver.Store) *storeCollector {
	desc := func(name, help string, labels ...string) *prometheus.Desc {
		return prometheus.NewDesc(name, help, labels, prometheus.Labels{"realm": access.Realm(store)})
	}
	return &storeCollector{
		store:    store,
		up:       desc("pawl_store_up", "1 if the store accepts new operations from this instance, otherwise 0."),
		stopped:  desc("pawl_store_stopped", "1 while the store is stopped, because its database has lost writes."),
		problems: desc("pawl_store_problems", "Settings of the store that break a guarantee."),
		paused:   desc("pawl_kind_paused_by_operator", "1 for each kind that an operator has paused.", "kind"),
		open: desc("pawl_operations_open",
			"Operations that an instance works on, or that recovery will take over."),
		stalled:             desc("pawl_operations_stalled", "Open operations that no instance takes over."),
		needsReconciliation: desc("pawl_operations_waiting", "Operations that require manual reconciliation."),
		oldestNeedsReconciliation: desc("pawl_operations_waiting_oldest_seconds",
			"The age of the oldest operation that requires manual reconciliation."),
		purgeLag: desc("pawl_purge_lag_seconds", "How long the oldest row has been due for deletion."),

		oldestOpen: desc("pawl_operations_open_oldest_seconds", "The age of the oldest open operation."),
		oldestPending: desc("pawl_operations_pending_oldest_seconds",
			"The age of the oldest open operation that is pending at its provider."),
		oldestNotPending: desc("pawl_operations_not_pending_oldest_seconds",
			"The age of the oldest open operation that isn't pending at its provider."),

		pendingApprovals: desc("pawl_approvals_waiting", "Pending approval requests."),
		oldestPendingApproval: desc("pawl_approvals_waiting_oldest_seconds",
			"The age of the oldest pending approval request."),
		expiring: desc("pawl_approvals_expiring", "Pending approval requests that will expire soon."),
		expired: desc("pawl_approvals_expired_last_hour",
			"Requests that expired in the last hour, and weren't resubmitted."),
		undelivered: desc("pawl_notices_undelivered", "Notifications whose last delivery attempt failed."),

		maxConnections:   desc("pawl_store_connections_max", "The maximum number of connections to the store."),
		connectionsInUse: desc("pawl_store_connections_in_use", "Connections to the store that are in use."),
		connectionWaits: desc("pawl_store_connection_waits_total",
			"Calls that had to wait for a connection to the store."),
		connectionWaitSeconds: desc("pawl_store_connection_wait_seconds_total",
			"How long calls waited for a connection to the store."),
	}
}

// Describe implements prometheus.Collector.
func (s *storeCollector) Describe(descriptions chan<- *prometheus.Desc) {
	always := []*prometheus.Desc{
		s.up, s.stopped, s.problems, s.purgeLag, s.paused,
		s.open, s.oldestOpen, s.stalled, s.oldestPending, s.oldestNotPending,
		s.needsReconciliation, s.oldestNeedsReconciliation,
		s.pendingApprovals, s.oldestPendingApproval, s.expiring, s.expired, s.undelivered,
	}
	for _, d := range always {
		descriptions <- d
	}
	if _, ok := s.store.(pooledStore); ok {
		pool := []*prometheus.Desc{s.maxConnections, s.connectionsInUse, s.connectionWaits, s.connectionWaitSeconds}
		for _, d := range pool {
			descriptions <- d
		}
	}
}

// Collect implements prometheus.Collector.
func (s *storeCollector) Collect(metrics chan<- prometheus.Metric) {
	send := func(d *prometheus.Desc, t prometheus.ValueType, v float64) {
		metrics <- prometheus.MustNewConstMetric(d, t, v)
	}
	if p, ok := s.store.(pooledStore); ok {
		stats := p.Stats()
		send(s.maxConnections, prometheus.GaugeValue, float64(stats.MaxOpenConnections))
		send(s.connectionsInUse, prometheus.GaugeValue, float64(stats.InUse))
		send(s.connectionWaits, prometheus.CounterValue, float64(stats.WaitCount))
		send(s.connectionWaitSeconds, prometheus.CounterValue, stats.WaitDuration.Seconds())
	}
	facts := s.readCachedFacts()
	up := 0.0
	if facts.up {
		up = 1
	}
	send(s.up, prometheus.GaugeValue, up)
	if facts.stopped {
		send(s.stopped, prometheus.GaugeValue, 1)
	}
	if facts.responded() {
		send(s.problems, prometheus.GaugeValue, float64(facts.problems))
	}
	for _, kind := range facts.paused {
		metrics <- prometheus.MustNewConstMetric(s.paused, prometheus.GaugeValue, 1, kind)
	}
	if facts.hasBacklog {
		send(s.pendingApprovals, prometheus.GaugeValue, float64(facts.backlog.Waiting))
		send(s.oldestPendingApproval, prometheus.GaugeValue, facts.backlog.Oldest.Seconds())
		send(s.expiring, prometheus.GaugeValue, float64(facts.backlog.Expiring))
		send(s.expired, prometheus.GaugeValue, float64(facts.backlog.Expired))
		send(s.undelivered, prometheus.GaugeValue, float64(facts.backlog.Undelivered))
	}
	if !facts.hasOperationCounts { // omit the other gauges instead of reporting stale values
		return
	}
	send(s.open, prometheus.GaugeValue, float64(facts.Unsettled-facts.Waiting))
	send(s.oldestOpen, prometheus.GaugeValue, facts.OldestOpen.Seconds())
	if facts.OldestPending == 0 { // a store need not distinguish pending operations
		facts.OldestNotPending = facts.OldestOpen
	}
	send(s.oldestPending, prometheus.GaugeValue, facts.OldestPending.Seconds())
	send(s.oldestNotPending, prometheus.GaugeValue, facts.OldestNotPending.Seconds())
	send(s.stalled, prometheus.GaugeValue, float64(facts.Stalled))
	send(s.needsReconciliation, prometheus.GaugeValue, float64(facts.Waiting))
	send(s.oldestNeedsReconciliation, prometheus.GaugeValue, facts.OldestWaiting.Seconds())
	send(s.purgeLag, prometheus.GaugeValue, facts.overdue.Seconds())
}

// readCachedFacts caches the result of readFacts for storeCacheTTL.
func (s *storeCollector) readCachedFacts() storeFacts {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.readAt.IsZero() || time.Since(s.readAt) >= storeCacheTTL {
		s.facts = s.readFacts()
		s.readAt = time.Now()
	}
	return s.facts
}

// readFacts probes the store, and then counts. A count that fails doesn't mean that the store is down.
func (s *storeCollector) readFacts() storeFacts {
	ctx, cancel := context.WithTimeout(context.Background(), storeCheckTimeout)
	defer cancel()
	probed, err := access.Probe(ctx, s.store)
	f := storeFacts{
		up:       err == nil,
		stopped:  driver.ReasonOf(err) == rules.ReasonStoreStopped,
		problems: len(probed.Problems),
	}
	if !f.responded() {
		return f
	}
	// This read comes before the counts, which a large backlog of held actions can make time out.
	if paused, err := access.PausedKinds(ctx, s.store); err == nil {
		f.paused = paused
	}
	f.Facts, f.overdue, err = access.Check(ctx, s.store)
	f.hasOperationCounts = err == nil
	f.backlog, err = access.CountBacklog(ctx, s.store, time.Hour)
	f.hasBacklog = err == nil
	return f
}

// responded reports whether the store replied to the probe, even if only with problems.
func (f storeFacts) responded() bool { return f.up || f.problems > 0 }
