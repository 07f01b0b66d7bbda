# Settings for Auth0's access tokens, to add to pawl.yaml. docs/reference/identity-providers.md explains them.
# They follow the vendor's documentation, and Pawl accepts them, but they haven't been tested against the product.
identity_providers:
  https://TENANT.auth0.com/: # keep the final slash
    audience: API-IDENTIFIER
    keys: https://TENANT.auth0.com/.well-known/jwks.json
    # scopes: permissions # if the API adds permissions to its tokens
    # tenant: org_id      # for organizations
