store: sqlite:pawl.db
strict_names: true
strict_kinds: true
credentials:
  # The agent serves many people, and names the one for whom it asks.
  agent: {token_file: agent.token, principal: agent, rights: [execute, on_behalf]}
  # Alice's Claude Code can ask only in her name, and can't approve.
  claude: {token_file: claude.token, principal: alice, rights: [execute]}
  alice: {token_file: alice.token, principal: alice, rights: [approve], scopes: [lead]}
  bob: {token_file: bob.token, principal: bob, rights: [approve], scopes: [lead]}
approvals:
  - {kind: credit.create, role: lead}
  - {kind: claude.tool, role: lead}
