// Package clients tests the middleware of package idempotency against real HTTP clients and their own retry logic. Each
// client connects only to the test's server, on loopback.
package clients
