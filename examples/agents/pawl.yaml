store: sqlite:pawl.db
kinds: {credit.create: {}, claude.tool: {}}
credentials:
  # The agent serves many users, and specifies the user in each approval request.
  agent: {token_file: agent.token, principal: agent, rights: [execute, on_behalf]}
  # Alice's Claude Code can request approval only as Alice, and can't approve.
  claude: {token_file: claude.token, principal: alice, rights: [execute]}
  alice: {token_file: alice.token, principal: alice, rights: [approve], scopes: [lead]}
  bob: {token_file: bob.token, principal: bob, rights: [approve], scopes: [lead]}
people: {alice: {}, bob: {}}
approvals:
  - {kind: credit.create, role: lead}
  - {kind: claude.tool, role: lead}
