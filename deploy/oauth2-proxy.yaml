# Add this to the alpha configuration of oauth2-proxy 7.15.6, to sign users in to Pawl's console. No test runs it.
# For Pawl's side, see "Sign in through an authenticating proxy" in docs/reference/identity-providers.md.
#
# Set the proxy's environment variable PAWL_PROXY_SECRET to the contents of Pawl's console.proxy.secret_file.

# oauth2-proxy strips these headers from browser requests.
injectRequestHeaders:
  - name: Pawl-Proxy-Secret
    values: [{secretSource: {fromEnv: PAWL_PROXY_SECRET}}]
  # The claim user is the identity provider's sub.
  - name: X-Forwarded-User
    values: [{claimSource: {claim: user}}]
  # The groups are joined with commas. A user without any group gets "Pawl doesn't know who you are".
  - name: X-Forwarded-Groups
    values: [{claimSource: {claim: groups}}]
upstreamConfig:
  upstreams:
    - {id: pawl, path: /console/, uri: "http://127.0.0.1:7295"}
