-- The lists of columns that row.go reads.
-- docs/internals/sql.md explains the column names, the status codes, and the @macros.

-- name: part_operation
-- The columns of a driver.Operation, which documents them. standing counts the outstanding call permits, permitted is
-- the fencing token of the latest permit, and entries counts the log entries.
o.id, o.issuer, o.namespace, o.name, o.kind, o.details, o.identity_provider, o.tenant, o.principal, o.scopes, o.generation,
o.created_at, o.grant_expiry, o.call_by, o.status, o.result, o.reason, o.settled_at, o.settled_by, o.fence, o.owned_since,
o.lease_until, o.recover_at, o.takeovers, o.standing, o.permitted, o.marks, o.entries, o.erased, o.no_effect::integer

-- name: part_locked_operation
-- The columns of an operation, and whether its kind is paused [H1].
@operation, (@pause_prefix || o.kind = ANY (@guarded))::integer

-- name: part_records
-- The columns of an operation and its grant.
@operation,
g.id, g.issuer, g.namespace, g.name, g.approved_by, g.identity_provider, g.tenant, g.principal, g.kind, g.details,
g.issued_at, g.expires_at, g.epoch
