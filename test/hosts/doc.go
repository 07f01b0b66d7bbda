// Package hosts tests pawl mcp with the real programs on both of its sides: the hosts that run agents, and the
// filesystem and memory servers. They come from npm, in pinned versions.
//
// The tests need Linux. make hosts runs all of them, in up to 15 minutes on two busy cores. CI runs only a short
// version of the scripted day.
//
// # The scripted day
//
// One script runs against the filesystem and memory servers, both directly and behind the proxy. Each result must be
// identical, and so must all files at the end. make hosts runs 225 calls, and PAWL_SEED determines their order,
// restarts, and delays.
//
// The script includes errors, changes that are undone, large calls, several calls in one turn, and late approvals.
//
// The agent retries only if Pawl's response instructs it to, and the approver runs only pawl approvals and pawl
// approve. Each held call must have exactly one approval request. A call that returned an error and that the agent
// never retries, such as an invalid edit, stays in needs_reconciliation and blocks nothing. No other operation may stay
// open.
//
// # Agent hosts
//
// make hosts runs Claude Code, Codex, Gemini CLI, and opencode concurrently, without a terminal. Each has an empty home
// directory, a dummy API key, and a scripted model on the loopback address. That model also serves as their HTTP proxy,
// and blocks all other hosts. To test a new version of a host, change programs/package.json, and update its lock file.
//
// The tests configure each host as in the quickstart, and check the following:
//
//   - The model takes no turn while it waits for approval. If nobody approves, it receives "not done yet" instead of a
//     timeout.
//   - A call that is approved while its host is stopped runs once after the restart.
//   - With two agents in one project, one agent's calls run in order, in that agent's server.
//   - Ctrl-C in Codex stops a running tool, whose call then needs reconciliation. Without a terminal, the other hosts'
//     Ctrl-C doesn't cancel the tool.
//   - In a terminal, Esc in Claude Code prevents a queued call from starting, and the next session's model reads why.
package hosts
