# Settings for Kubernetes service accounts, to add to pawl.yaml. docs/reference/identity-providers.md explains them.
# They follow the vendor's documentation, and Pawl accepts them, but they haven't been tested against the product.
#
# Mount a projected token with the audience pawl into each pod, without subPath, and set PAWL_TOKEN_FILE to its path.
# Kubernetes replaces that file before the token expires.
identity_providers:
  https://kubernetes.default.svc: # the cluster publishes its issuer at /.well-known/openid-configuration
    audience: pawl
    # Use a URL, because a saved copy stops working when the cluster rotates its key.
    #
    # - On Amazon EKS, which does so every seven days, it is ISSUER/keys.
    # - For another cluster with a public issuer, it is the jwks_uri in ISSUER/.well-known/openid-configuration.
    # - Otherwise, keep this value. Pawl fetches keys without credentials, so bind the cluster role
    #   system:service-account-issuer-discovery to the group system:unauthenticated. Add the cluster's certificate
    #   authority to the file in SSL_CERT_FILE.
    keys: https://kubernetes.default.svc/openid/v1/jwks
    # Assign permissions to service accounts.
    scopes: sub
    rights:
      system:serviceaccount:billing:worker: [execute, evidence]
