-- Replaces part_admission.sql in a user's transaction. The row is committed as a success or not at all, so it
-- is inserted as a success. succeed.sql then changes no indexed column.
INSERT INTO pawl.operations (
       id, issuer, namespace, name, kind, details, identity_provider, tenant, principal, scopes, generation,
       created_at, owned_since, lease_until, settled_at, call_by, status, result, fence, standing, permitted, grant_expiry)
SELECT n.id, n.issuer, n.namespace, n.name, n.kind, n.details, n.identity_provider, n.tenant, n.principal, n.scopes, n.generation,
       statement_timestamp(), statement_timestamp(), statement_timestamp() + n.lease, statement_timestamp(),
       statement_timestamp() + n.call_window, 60, ''::bytea, n.fence + 1, n.permission::integer, n.fence * n.permission::integer,
