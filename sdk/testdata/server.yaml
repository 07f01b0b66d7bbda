# The kinds and rules of the temporary server that most tests of both packages use.
kinds:
  test.once: { call_timeout: 5m }
  test.free: { call_timeout: 5m }
  limited: {}
approvals:
  - { kind: test.free, free: true }
  - { kind: limited, up_to: 20.00 USD, free: true }
  - { kind: limited, role: lead }
