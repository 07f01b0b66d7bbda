// Package sweep injects HTTP faults at each request of each client's flows, against a real pawl serve. It compares what
// the client reports with the stored state, and with the number of calls that a provider counted.
//
// It covers the Go client, the Python and TypeScript packages, the commands that request, decide, run, or resolve an
// action, pawl mcp --server, and the agent examples. It doesn't wait for leases to expire, and runs no recovery
// workers; test/sdk covers both.
//
// # Commands
//
//	PAWL_TIER=2 go test ./test/sweep
//	PAWL_LONG=1 go test -v -timeout 60m ./test/sweep
//
// The first command runs a sample that has every flow and every fault, as make test-all does. PAWL_SEED selects the
// sample. The second injects every fault at every request. It takes about 11 minutes on two cores, and finds no
// violations. A failure prints the run's requests, and the command that reruns it.
//
// # Faults and violations
//
// The runs share a real pawl serve on SQLite, except that each run of pawl mcp starts its own. Each run has its own
// fault proxy, and a provider that counts calls.
//
// A run without faults records the requests of each flow. At each of these requests, the proxy then injects one of the
// following:
//
//   - A lost response, a 301, 400, 401, 404, 413, or 502, or a 200 with HTML or foreign JSON, either before or after
//     the server acts.
//   - A delayed request: the client sees a failure, and the server receives the request after the next one, or after
//     the flow ends.
//   - A lost response, followed by any of these faults at the next request.
//
// Afterward, the test delivers the delayed requests, approves a request that is still open, and retries the flow
// without faults. A run fails if it hangs, if a planned fault wasn't injected, or if it has one of these violations:
//
//   - Double run: the provider counted more than one call.
//   - Unapproved run: the provider counted a call that nobody had approved.
//   - False success: the client reported a success that the stored status doesn't confirm.
//   - False final error: the client reported a final error that the stored status doesn't confirm, or wrongly claimed
//     that nothing happened.
//   - Changed error: a real denial or expiry lost its error, or a rejected first write looks retryable or has another
//     error than usual.
//
// As guarantee C2 allows, a 3xx or 4xx at a call's first write, or at an earlier read, keeps its final error. The
// message must not claim that nothing happened. The test counts these runs as "exempt".
package sweep
