// Package torture runs real processes on SQLite, PostgreSQL, a Patroni cluster, and MongoDB while it injects faults. It
// then compares the provider's records with the store, and with every response that a caller received. It runs on
// Linux; see docs/internals/testing.md.
//
// PAWL_TORTURE sets how long to inject faults, such as 5m. By default, the test stops when each type of fault has
// occurred once. PAWL_SEED seeds the workload and the faults.
//
// Start with torture_test.go. The tests use these terms:
//
//   - An order is one credit, with the calls that race for it and their recorded history.
//   - The bank is the fake provider, which counts the credits.
//   - An order's verdict lists the guarantees that its history violates.
//   - Doubt means that Pawl gave up on an operation although the bank never received a call. It is acceptable only if
//     an injected fault explains it.
//
// # Setups and workload
//
// Three setups run concurrently: SQLite, one PostgreSQL server, and a cluster of three zones. Each has two applications
// that use the library, one pawl serve, and one application that uses the client. Recovery and purge run as usual.
// Leases last 7 to 15 s, and the retention period is 90 s.
//
// MongoDB runs afterward, with the same applications and longer leases. It has two routers, two shards of three
// members, and a third shard of one member that joins under load. Before that, all of storetest runs on two shards.
//
// Callers issue grants, use grants and keys, race each other, revoke grants, report outcomes as a webhook does, and
// disconnect early. Some actions use ExecuteTx. Some require two approvals, which race with a use of the grant, a
// denial, or a withdrawal, and some requesters never return. Some actions fall under an auto-approval rule whose daily
// quota fills during the run. After that, they require an approval that never comes.
//
// The provider declines some calls, loses calls and responses, and performs some calls late. For two thirds of the
// orders, it doesn't deduplicate by idempotency key, so a second call creates a second credit. Half of those orders
// have a handler without Find, both in the library and in the client. Some of their keys are best effort.
//
// Each setup has its own network, mount, and process namespaces, and keeps its volumes in memory. The kernel removes
// all of them however the test ends, and the machine's clock and disks aren't affected.
//
// # Faults
//
// The test injects these faults:
//
//   - Instance killed or suspended (all setups): SIGKILL or SIGSTOP, during a provider call if possible; some
//     suspensions outlast a lease.
//   - Clock jump (all setups): forward and backward, within ClockStepBound. PostgreSQL runs with libfaketime. For
//     SQLite, the test's build replaces the line that reads the clock. For MongoDB, a proxy shifts the time that each
//     router returns.
//   - Kind paused (all setups): an operator pauses one kind for up to ten seconds, and then resumes it.
//   - Disk full (SQLite, PostgreSQL): a file fills the store's volume for two seconds.
//   - Simulated power failure (SQLite): all instances are killed, and ext4 on a loop device is shut down without a
//     flush, which discards unsynced writes.
//   - Connection delayed or broken (PostgreSQL, cluster, MongoDB): a proxy delays a message, drops it, or delivers it
//     after the sender has disconnected.
//   - Response to a commit lost (PostgreSQL, cluster, MongoDB): the proxy drops the response to a write, and then
//     closes the connection.
//   - Database killed (PostgreSQL, cluster): SIGKILL.
//   - Zone killed (cluster): all packets of the primary's or the synchronous standby's zone are dropped, and all of its
//     processes are killed.
//   - Primary partitioned (cluster): it can't reach either other zone, but still receives requests, on connections that
//     keep breaking.
//   - Switchover (cluster): through Patroni's API.
//   - Planned step-down (MongoDB): replSetStepDown on a shard's primary.
//   - Shard's primary or router killed (MongoDB): SIGKILL; a primary restarts after the election.
//   - Rows moved (MongoDB): moveRange, first to the new shard; sometimes a primary is killed during the move.
//
// Three more faults only add load. Nothing fails, and the store stays within its declared bounds.
//
//   - Slow commits (all setups): for longer than a lease, commits take 1.1 s, 2 s, or 3 s. Another connection holds
//     SQLite's write lock, a proxy delays PostgreSQL's confirmations, SIGSTOP suspends the cluster's standbys, and a
//     fail point stops MongoDB's replication.
//   - Burst of orders (all setups): 16 times the usual number of callers arrive at once, and retry each request that
//     gets no response.
//   - Connection pool held (all setups): for five seconds, 48 callers keep the library busy with ExecuteTx; each
//     function holds its connection for 0.5 s, or SQLite's lock for 50 ms.
//
// # What the test checks
//
// The test reads each operation from the store 30 s after its order, and keeps reading until the operation has ended.
// Later, it presents some grants again, even after they were purged. A missing row counts as purged only after its
// retention period.
//
// It checks these guarantees of docs/internals/contract.md:
//
//   - Single use (A1, A2, A7, A8): at most one credit, and at most one caller that created the operation. Threats:
//     racing callers, lost commit responses, delayed requests.
//   - Nothing runs unconfirmed (A3, A6): each provider call has an operation that still exists. Threats: power
//     failures, killed databases and zones, full disks.
//   - Responses stay true (A13, M2, M3): no grant, use, revocation, or outcome that a caller saw is lost. Threats:
//     failovers, a partitioned primary.
//   - Revocation (R1): no provider call under a revoked grant. Threats: revocations that race with callers.
//   - Approvals (Q3, Q4, Q5, Q9): no provider call before both approvals; each approved action starts or is revoked.
//     Threats: racing and duplicate decisions, premature uses, requesters that disconnect.
//   - Daily quota (Q12): auto-approvals don't exceed the quota; at least one request finds the quota full, and only
//     requests without a response account for an unused slot. Threats: racing requesters on all instances, kills, lost
//     responses.
//   - Only the owner calls (O1, O2, O5, E2, E5): at most one credit; each success and failure agrees with the ledger.
//     Threats: kills, suspensions, clock jumps, delayed calls.
//   - Recovery (E1, E6): each operation settles, or requires manual reconciliation for a stated reason. Threats: kills,
//     lost responses, callers that disconnect.
//   - Rate limits and confirmations (G6, X6): an action runs once after TryLater, and no confirmation of no effect is
//     lost. Threats: kills, failovers, lost responses.
//   - An operator's pause (H1, H2): no provider call for an order that began during it; each held action runs
//     afterward. Threats: failovers, power failures, cached settings.
//   - Purge (P1, P3): no row disappears early, and no grant runs after it was purged. Threats: purges during all
//     faults.
//
// Porcupine also checks that each order's history of requests, decisions, grants, admissions, revocations, and outcomes
// is linearizable. A call without a response may take effect at any later time, or never. An internal error is a
// violation. So is an instance that exits by itself, unless its store was unavailable when it started.
//
// The other guarantees, such as those about expiry, names, and visibility, have their own tests in storetest and
// internal/core. To find the tests for one guarantee, run for example "git grep -w A4 -- '*_test.go' storetest".
//
// # Unnecessary escalations
//
// An operation is "uncalled" if it requires manual reconciliation, or has failed as never started, although the
// provider never received a call. That is an unnecessary escalation if its owner was running and could reach the store
// within its lease. The test's output calls this "false doubt". A single one fails the test. The test counts the other
// uncalled operations by cause:
//
//   - The owner was killed: the owner's process exited before the next takeover.
//   - The owner was suspended: that lasted more than two seconds, and overlapped the last two seconds of the lease.
//   - The store was unavailable: an outage overlapped those two seconds.
//   - The owner's server was unavailable: the client was the owner, and pawl serve was down or suspended during those
//     two seconds.
//
// On PostgreSQL and on each MongoDB shard, the test also writes without Pawl. If none of these writes is confirmed
// within the store's declared bounds, 4 s and 6 s respectively, that counts as an outage too. On SQLite, it counts as
// an outage if a suspended instance holds the write lock, or if the test itself holds the lock for more than 4 s.
//
// No other cause is accepted: not slow commits, load, broken connections, or an outage that ended earlier. Each
// instance reports to the test which operations it owns. If no instance received the confirmation of an admission, or
// if a request took the operation over, each instance that requested it counts as a possible owner. The store doesn't
// record the end of a renewed lease, so a fault counts until the next takeover, for at most two leases.
package torture
