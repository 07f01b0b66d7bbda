# One application, and three approvers who sign in with OpenID Connect. docs/operating/deploy.md explains the setup.
# Keep the secret files in this file's directory.
store: postgres://pawl@db.example.com/pawl?sslmode=verify-full
store_password_file: store-password
strict_names: true
strict_kinds: true

# A load balancer terminates TLS. Allow only it to reach port 7295, and only your monitoring to reach port 9464.
listen: 0.0.0.0:7295
plain_http: true
monitoring_listen: 0.0.0.0:9464

# The application requests approval for its users and runs approved actions. It can't approve.
credentials:
  support-app: {token_file: support-app.token, rights: [execute, on_behalf]}

approvals:
  - {kind: refund.create, role: lead}

# List each approver's sub at the identity provider, and the exact name that the application sends for them.
people:
  alice: {other_names: ["SUB-OF-ALICE", alice@example.com], roles: [lead]}
  bob: {other_names: ["SUB-OF-BOB", bob@example.com], roles: [lead]}
  carol: {other_names: ["SUB-OF-CAROL", carol@example.com], roles: [lead]}

identity_providers:
  https://login.example.com:
    audience: pawl
    keys: https://login.example.com/jwks
    # Each of these groups is also a role. Don't name one lead, or its unlisted members could approve.
    rights:
      approvers: [approve]
      operators: [operate, revoke]

console:
  url: https://pawl.example.com/console/
  openid:
    issuer: https://login.example.com
    client_id: pawl-console
    client_secret_file: console-client
    cookie_secret_file: console-cookie
    request_scopes: [profile, email, groups]
    rights_claim: groups
    userinfo: true # many providers return the email address only from this endpoint

notify:
  format: slack # or mattermost
  url_file: chat.url
  # The default events, and settled, which reports failed actions.
  events: [settled, waiting, duplicate_suspected, request_waiting, request_answered, request_expiring, request_expired]
