-- The columns of a driver.Match for the operation r.
r.created_at, r.id, r.issuer, r.tenant, r.kind, array_position($3::text[], r.details) - 1, r.status, r.settled_at, r.settled_by
