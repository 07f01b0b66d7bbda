-- Adds an entry to the audit log, in the transaction of its change [L1].
INSERT INTO pawl.admin_log (at, id, type, actor, operation_id, kind, tenant_hash, change)
VALUES (clock_timestamp(), $1::uuid, $2::text, $3::text, $4::uuid, $5::text, $6::text, $7::text)
