// Package sdk tests the Go, Python, and TypeScript clients with one table of scenarios (see the scenario type).
//
// Each scenario runs against a real "pawl serve" process, through a proxy that drops and delays messages, with a fake
// provider that counts its calls. Run make setup first.
//
// To test the newest Python, Node.js, and TypeScript, also run "sdk/setup newest", and set PAWL_NEWEST=1.
//
// The table drops each request and each response once. It races two processes, kills the server and the application,
// and locks the store. A scenario fails on a second action, a call without a valid permit, an unnecessary escalation, a
// lost outcome, or a secret in a log.
package sdk
