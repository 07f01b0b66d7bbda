# Settings for Google, to add to pawl.yaml. docs/reference/identity-providers.md explains them.
# They follow the vendor's documentation, and Pawl accepts them, but they haven't been tested against the product.
#
# Create a "Web application" OAuth client, and set its audience to Internal. Otherwise, a personal Google account that
# was registered with a company address can sign in under that address, even after its owner has left.
#
# After "Sign out", Google lists its accounts without requiring a password. On a shared computer, also sign out of
# Google.
identity_providers:
  https://accounts.google.com:
    audience: CLIENT-ID
    keys: https://www.googleapis.com/oauth2/v3/certs
    user: email
    # Google's ID tokens have no groups, so assign permissions to email addresses, and roles under people.
    rights:
      bob@example.com: [approve]
people:
  bob:
    other_names: [bob@example.com]
    roles: [lead]
console:
  url: https://pawl.example/console/ # register the redirect URI https://pawl.example/console/signed-in
  openid:
    issuer: https://accounts.google.com
    client_id: CLIENT-ID
    client_secret_file: secrets/console-client
    cookie_secret_file: secrets/console-cookie
    request_scopes: [profile, email]
    rights_claim: email
