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
package torture
