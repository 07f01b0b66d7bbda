r.id, r.issuer, r.name, r.kind, CASE WHEN octet_length(r.details) <= $7::integer THEN r.details END,
r.identity_provider, r.tenant, r.principal
