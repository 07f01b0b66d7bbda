-- The start of each admission statement. The statement continues with the value of grant_expiry.
INSERT INTO pawl.operations (
       id, issuer, namespace, name, kind, details, identity_provider, tenant, principal, scopes, generation,
       created_at, owned_since, lease_until, recover_at, call_by, status, fence, standing, permitted, grant_expiry)
SELECT n.id, n.issuer, n.namespace, n.name, n.kind, n.details, n.identity_provider, n.tenant, n.principal, n.scopes, n.generation,
       statement_timestamp(), statement_timestamp(), statement_timestamp() + n.lease, statement_timestamp() + n.lease,
       statement_timestamp() + n.call_window, 10, n.fence, n.permission::integer, n.fence * n.permission::integer,
