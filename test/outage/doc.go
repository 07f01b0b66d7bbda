// Package outage plays outages and healthy traffic on a simulated clock, with a provider that doesn't deduplicate. It
// counts the actions that need an operator despite the circuit breaker (pause_after: 5), and checks that each other
// action is paid once. Each day runs with a gate, with a worker behind one server, and with a worker behind two servers
// in round robin.
//
//	PAWL_TIER=2 go test -v ./test/outage
//
// # Results
//
// These counts of the actions that need an operator are from one run, for 1,000 actions at one a second, and an outage
// of 19 minutes:
//
//	Outage                                                 A gate   One server   Two servers
//	Every call times out                                       21           20            31
//	Every call times out, but the provider performs 30%        16           18            27
//	A rate limit, and then errors                              12           11            21
//	A revoked key, so that lookups fail too                    11           11            23
//	Errors in a sequential job, without a polling worker       11           11            32
//
// With PAWL_LONG=1, the test also plays nights of eight hours, with 240 actions:
//
//	Outage                                                                      A gate   Two servers
//	Every request gets 503                                                          52           103
//	The same, and the action reads before it calls, with or without a restart        0             0
//	Refused connections, and then five minutes of 503, without a read                6             7
//
// A read doesn't cover a partial outage. If reads recover five minutes before calls, about 6 to 8 of a gate's actions
// need an operator.
package outage
