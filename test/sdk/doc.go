// Package sdk tests the Go, Python, and TypeScript clients with one table of scenarios (see the scenario type).
//
// Each scenario runs against a real "pawl serve" process, through a proxy that drops and delays messages, with a fake
// provider that counts its calls. Run make setup first, and then go test ./test/sdk. The table runs for the Go client,
// for Python 3.10 with synchronous and async functions, and for TypeScript on Node.js 26. The same command lints the
// packages in sdk, and runs their own tests.
//
// To test the newest Python, Node.js, and TypeScript, also run "sdk/setup newest", and set PAWL_NEWEST=1.
//
// The table drops each request and each response once. It races two processes, kills the server and the application,
// and locks the store. A scenario fails on a second action, a call without a valid permit, an unnecessary escalation, a
// lost outcome, or a secret in a log.
//
// Patched copies of the packages each contain one bug. With PAWL_LONG=1, the table must detect all of them.
package sdk
