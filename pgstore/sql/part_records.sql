@operation,
g.id, g.issuer, g.namespace, g.name, g.approved_by, g.identity_provider, g.tenant, g.principal, g.kind, g.details,
g.issued_at, g.expires_at, g.epoch
