// Package clients lets real HTTP clients, with their own retries, drive the middleware of package idempotency. Each talks only to
// a server of the test, on loopback.
package clients
