// Package must ends a test when a step fails that the test only prepares or depends on.
package must

import "testing"

// Succeed ends the test if err isn't nil. Call it on the test's goroutine.
func Succeed(tb testing.TB, err error) {
	tb.Helper()
	if err != nil {
		tb.Fatal(err)
	}
}

// Value returns a call's result, or panics with its error. It takes no testing.TB, because Go passes several results to
// a function only as its whole argument list.
func Value[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}
