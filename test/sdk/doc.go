// Package sdk tests the Go, Python, and TypeScript clients with one table of scenarios (see the scenario type).
//
// Each scenario runs against a real "pawl serve" process, through a proxy that drops and delays messages, with a fake
// provider that counts its calls. Run sdk/setup first.
//
// To test the newest Python, Node.js, and TypeScript, also run "sdk/setup newest", and set PAWL_NEWEST=1.
package sdk
