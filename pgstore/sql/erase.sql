-- Erases the personal data of an operation that this transaction has locked and of its log, and deletes its
-- grant.
--
-- $1 ID  $2 hashes
WITH log AS (
    UPDATE pawl.entries SET reason = '' WHERE operation_id = $1::uuid
), forgotten AS (
    DELETE FROM pawl.grants WHERE id = $1::uuid
)
UPDATE pawl.operations
   SET issuer = '', namespace = '', name = '', details = '', identity_provider = '', tenant = '', principal = '',
       scopes = NULL, generation = '', reason = '', erased = $2::bytea,
       result = CASE WHEN result IS NOT NULL THEN ''::bytea END
 WHERE id = $1::uuid
