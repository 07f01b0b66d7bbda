// Package mcp runs pawl mcp and package mcpgate between a client and a server of the official Go SDK.
//
// # Conformance
//
// make conformance runs MCP's official suite, @modelcontextprotocol/conformance, against the Go SDK's server for that
// suite. It runs each protocol revision's scenarios directly, and then through pawl mcp --listen, with the server at a
// URL and as a command. Either all tools pass through without approval, or all are held and a script approves each
// request. The run takes a few minutes, and isn't part of CI.
//
// These numbers of checks pass in version 0.2.0-alpha.12 of the suite:
//
//	Revision     Directly   Of these, with pass-through tools   With held tools
//	2025-11-25         82                                  82                82
//	2026-07-28        149                                 149               146
//
// The run fails unless the checks that pass only directly are exactly those that conformance_test.go lists.
//
// Other queued calls pass their checks with a "not done yet" reply, which proves little. One of them includes responses
// to input that the tool hasn't requested. Nobody approved those, so a held tool never receives them.
//
// The same target runs the real filesystem server behind npx, and mcp-remote against a mock OAuth server.
// npm/package.json pins the versions.
package mcp
