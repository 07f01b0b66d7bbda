// Package sdk tests the Go client and the packages for Python and TypeScript with one table of situations.
//
// Each situation runs against a real pawl serve, through a proxy that loses and delays messages, with a provider that
// counts its calls. Run sdk/setup first.
package sdk
