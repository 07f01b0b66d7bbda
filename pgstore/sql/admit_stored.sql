-- Like admit_key.sql, for grants that this store issued. A kind that requires approval needs the grant that its
-- request's final approval created.
@admission g.expires_at
  FROM @new_operations
  JOIN pawl.grants AS g ON g.id = n.id AND @among(g.id)
 WHERE (g.issuer, g.namespace, g.name) = (n.issuer, n.namespace, n.name)                              -- [A5]
   AND (g.kind, g.details) = (n.kind, n.details)                                                      -- [A9]
   AND (g.identity_provider, g.tenant, g.principal) = (n.identity_provider, n.tenant, n.principal)    -- [A9]
   AND g.epoch >= n.epoch                                                -- [A12]
   AND g.expires_at + n.admission_leeway > statement_timestamp()         -- [A4]
   AND (n.kind <> ALL (@guarded)                                         -- [Q5]
        OR g.issued_at = (SELECT r.approved_at FROM @request_table AS r WHERE r.id = n.id))
ON CONFLICT (id) DO NOTHING                                              -- [A7]
RETURNING id, created_at, grant_expiry
