-- Inserts the grant of an approval request. It returns no row if another transaction has just inserted a grant
-- with the ID.
INSERT INTO pawl.grants (
       id, issuer, namespace, name, approved_by, identity_provider, tenant, principal, kind, details, issued_at, expires_at, epoch)
VALUES ($1::uuid, $2::text, $3::text, $4::text, $5::text, $6::text, $7::text, $8::text, $9::text, $10::text,
        $11::timestamptz, $12::timestamptz, $13::bigint)
ON CONFLICT (id) DO NOTHING
RETURNING id
