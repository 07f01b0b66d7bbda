# Settings for Keycloak, to add to pawl.yaml. docs/reference/identity-providers.md explains them.
# They follow the vendor's documentation, and Pawl accepts them, but they haven't been tested against the product.
#
# For the console, create a client with client authentication. Raise its "Access Token Lifespan", which also applies to
# ID tokens, to about an hour. Add a "Group Membership" mapper with the claim name groups. Enable "Add to ID token", and
# disable "Full group path". If subgroups share a name, keep the full path, and write /support/approvers in rights.
#
# For access tokens, add the audience with a mapper in the client scope pawl:execute, and enable the commented lines.
identity_providers:
  https://login.example/realms/main:
    audience: pawl
    keys: https://login.example/realms/main/protocol/openid-connect/certs
    # generation: sid
    # scopes: realm_access.roles # only to use roles instead of scopes; or resource_access.CLIENT.roles
    rights:
      approvers: [approve]
      # pawl:execute: [execute]
console:
  url: https://pawl.example/console/ # register the redirect URI https://pawl.example/console/signed-in
  openid:
    issuer: https://login.example/realms/main
    client_id: pawl-console
    client_secret_file: secrets/console-client
    cookie_secret_file: secrets/console-cookie
    request_scopes: [profile, email]
    rights_claim: groups
