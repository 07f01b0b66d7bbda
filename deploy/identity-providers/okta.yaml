# Settings for Okta, to add to pawl.yaml. docs/reference/identity-providers.md explains them.
# They follow the vendor's documentation, and Pawl accepts them, but they haven't been tested against the product.
#
# Create an OIDC app integration of the type "Web Application". Add a groups claim named groups, filtered to Pawl's
# groups.
identity_providers:
  https://example.okta.com:
    audience: pawl
    keys: https://example.okta.com/oauth2/v1/keys
    rights:
      approvers: [approve]
console:
  url: https://pawl.example/console/ # register the redirect URI https://pawl.example/console/signed-in
  openid:
    issuer: https://example.okta.com
    client_id: CLIENT-ID
    client_secret_file: secrets/console-client
    cookie_secret_file: secrets/console-cookie
    request_scopes: [profile, email, groups]
    rights_claim: groups
    userinfo: true # Okta can omit the groups and the address from the ID token
