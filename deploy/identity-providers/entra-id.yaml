# Settings for Microsoft Entra ID, to add to pawl.yaml. docs/reference/identity-providers.md explains them.
# They follow the vendor's documentation, and Pawl accepts them, but they haven't been tested against the product.
#
# For the console, register a Web application with a client secret. Create the app roles approvers and operators, and
# assign your groups to them. Prefer app roles to the groups claim: Entra ID omits that claim for users with more than
# 200 groups, and Pawl doesn't query Microsoft Graph.
#
# For access tokens, set requestedAccessTokenVersion: 2 in the API's manifest, or its tokens have a different issuer.
# Create their scopes as app roles too, and list them under rights.
identity_providers:
  https://login.microsoftonline.com/TENANT-ID/v2.0:
    audience: API-CLIENT-ID
    keys: https://login.microsoftonline.com/TENANT-ID/discovery/v2.0/keys
    # sub differs between applications. oid is a GUID, so add it to each user's other_names under people.
    user: oid
    scopes: roles # for access tokens
    rights:
      approvers: [approve]
      operators: [operate, revoke]
console:
  url: https://pawl.example/console/ # register the redirect URI https://pawl.example/console/signed-in
  openid:
    issuer: https://login.microsoftonline.com/TENANT-ID/v2.0
    client_id: CLIENT-ID
    client_secret_file: secrets/console-client
    cookie_secret_file: secrets/console-cookie
    request_scopes: [profile, email]
    rights_claim: roles
