-- Inserts the operation of a revoked grant [R1]. If it returns no row, nothing was written.
--
-- $1 ID  $2 issuer  $3 namespace  $4 name  $5 kind  $6 details  $7 identity provider  $8 tenant
-- $9 principal  $10 scopes  $11 generation  $12 expires at  $13 by  $14 reason
INSERT INTO pawl.operations (
       id, issuer, namespace, name, kind, details, identity_provider, tenant, principal, scopes, generation,
       created_at, grant_expiry, status, settled_at, settled_by, reason)
SELECT $1::uuid, $2::text, $3::text, $4::text, $5::text, $6::text, $7::text, $8::text, $9::text, $10::text, $11::text,
       statement_timestamp(), $12::timestamptz, 70, statement_timestamp(), $13::text, $14::text
  FROM pawl.meta AS m
 WHERE m.one AND @session                                                -- [A1, A11]
ON CONFLICT (id) DO NOTHING                                              -- [R1] the first insert wins
RETURNING id
