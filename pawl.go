// Package pawl lets an approval be used only once, and records the outcome of the approved action.
//
// A supervisor approves one refund, or a person approves one tool call of an AI agent. That becomes a
// grant, under which the caller runs the action. The grant is used at most once, even after a double
// click, a restart, or a lost response, and on any number of servers. Each repeat gets the operation,
// which is the record of the action.
//
// To begin:
//
//  1. Open a store: package sqlitestore for one host, or package pgstore or mongostore for several.
//  2. Write a type for what is approved, with a Kind method, and a type with a Perform method that calls
//     the provider.
//  3. Create a gate with [New] and [Handle].
//  4. Call [Gate.Issue] when a person approves, and [Gate.Execute] when the action should run.
//
// If the error of Execute is nil, the action happened. Otherwise, its class says what to do next.
//
// To ask people for the approval, use package approvals. For an action that needs none, use a [Key].
// https://github.com/pawl-go/pawl/blob/main/docs/concepts.md explains the words.
package pawl

import "github.com/pawl-go/pawl/driver"

// The classes of errors. Match them with errors.Is.
const (
	ErrInvalid       = driver.ErrInvalid       // the request is invalid; nothing was written
	ErrRefused       = driver.ErrRefused       // the grant doesn't allow this, or the caller's session changed
	ErrExpired       = driver.ErrExpired       // the grant expired, and no operation is known yet
	ErrKeyReused     = driver.ErrKeyReused     // the grant or key was used for a different intent
	ErrNotConfirmed  = driver.ErrNotConfirmed  // nothing has run yet, but it can still run; repeat the same request
	ErrUnavailable   = driver.ErrUnavailable   // the store can't be reached; repeat the call
	ErrPending       = driver.ErrPending       // the outcome isn't known yet
	ErrFailed        = driver.ErrFailed        // the provider refused, and nothing happened
	ErrNotFound      = driver.ErrNotFound      // there is no such operation for this caller
	ErrMisconfigured = driver.ErrMisconfigured // the store, the timings, or a handler can't be used safely
)
