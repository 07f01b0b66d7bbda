// Package clients tests the middleware of package idempotency against real HTTP clients and their own retry logic. Each
// client connects only to the test's server, on loopback.
//
// Run make setup first, and then go test ./test/clients. The clients are stripe-node and curl, which retry after a lost
// response, a 409, a 503, and a panic. With PAWL_LONG=1, Chromium also retries an upload.
package clients
