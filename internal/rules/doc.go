// Package rules contains the decision logic that all stores, the gate, and workers share: which request creates an
// operation, who may call the provider, what an outcome changes, and what recovery does next.
//
// The decisions are pure functions: they read no clock and call no store. Those that take an operation and the store's
// time run under the store's lock, through driver.Decision, and return the driver.Change to write.
//
// Start with terms.go ([FailedTerm]), then read owner.go ([Permit]), outcome.go ([Report]), and recovery.go
// ([FirstStep]). transition.go lists the states of an open operation, and combines those rules into the decisions that
// the engine applies.
//
// # Terms
//
//   - An operation is the record of one action. It is open while its status is Admitted or Unknown, and settled once it
//     is Succeeded, Failed, or Revoked. With any other status, it awaits manual reconciliation.
//   - Admission is the insert that creates an operation and consumes its grant or idempotency key.
//   - The owner is the process that holds the operation's lease. A fencing token (Fence) identifies it.
//   - A call permit is a durable record that the owner may have called the provider, which is the external system that
//     performs the action. Permits counts the outstanding permits.
//   - The call window is the period after admission in which a provider call may start. It ends at CallBy, which a hold
//     can move.
//   - An observation is an outcome from a source other than the owner's call, such as a webhook or a lookup.
//
// IDs such as [G3] refer to docs/internals/contract.md.
package rules
