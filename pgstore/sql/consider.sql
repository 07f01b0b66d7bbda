-- The statements of Store.Consider, which writes approval requests with their grants.
-- docs/internals/sql.md explains the column names, the status codes, and the @macros.

-- name: lock_request
-- Locks a request, if it exists. The next statement reads it, and the time, after any wait for the lock.
SELECT FROM pawl.requests AS r WHERE r.id = $1::uuid FOR UPDATE

-- name: lock_requester
-- Lets only one transaction at a time count and add a requester's approval requests [Q10].
--
-- $1 for each requester, the tenant, a space, and the principal
SELECT pg_advisory_xact_lock(hashtextextended(a.name, 5006417920)) FROM unnest($1::text[]) AS a (name)

-- name: pending_of_requester
-- Reads a requester's other pending requests of one kind. If there are fewer than the limit, no rule can have
-- reached it, so the statement returns no records.
--
-- $1 ID  $2 identity provider  $3 tenant  $4 principal  $5 kind  $6 limit
SELECT w.record
  FROM (SELECT r.record, count(*) OVER () AS waiting
          FROM pawl.requests AS r
         WHERE r.stage = 1 AND r.principal <> '' AND @is_open
           AND r.id <> $1::uuid AND (r.identity_provider, r.tenant, r.principal, r.kind) = ($2::text, $3::text, $4::text, $5::text)
       ) AS w
 WHERE w.waiting >= $6::bigint

-- name: put_request
-- Inserts or updates an approval request. $15 is whether this transaction has locked the row. If it hasn't, and
-- another transaction has just inserted the row, the statement writes nothing and returns no row.
INSERT INTO pawl.requests
VALUES ($1::uuid, $2::text, $3::text, $4::text, $5::text, $6::timestamptz, $7::timestamptz, $8::timestamptz, $9::bigint,
        $10::smallint, $11::timestamptz, $12::timestamptz, $13::boolean, $14::text)
ON CONFLICT (id) DO UPDATE
   SET (asked_at, answer_by, approved_at, epoch, stage, stage_until, notice_at, notice_failed, record)
     = ($6, $7, $8, $9, $10, $11, $12, $13, $14)
 WHERE $15::boolean
RETURNING id

-- name: put_grant
-- Inserts the grant of an approval request. It returns no row if another transaction has just inserted a grant
-- with the ID.
INSERT INTO pawl.grants (
       id, issuer, namespace, name, approved_by, identity_provider, tenant, principal, kind, details, issued_at, expires_at, epoch)
VALUES ($1::uuid, $2::text, $3::text, $4::text, $5::text, $6::text, $7::text, $8::text, $9::text, $10::text,
        $11::timestamptz, $12::timestamptz, $13::bigint)
ON CONFLICT (id) DO NOTHING
RETURNING id

-- name: delete_grant
-- Runs in the transaction that changes the grant's request [Q4].
DELETE FROM pawl.grants WHERE id = $1::uuid

-- name: swap_request
-- Writes approval requests that were read without a lock (compare-and-swap), each with its new grant if
-- issued_at isn't null [Q4]. It returns the IDs that it wrote. It skips a request that has changed since the
-- read, whose operation was created or deleted since then, or whose requester may have reached max_waiting. If
-- a grant was inserted in the meantime, the statement fails. A null read_hash means that the request is new.
-- waiting_in_batch counts the pending requests of the same requester and kind that come earlier in the batch.
WITH allowed AS MATERIALIZED (
    SELECT n.*
      FROM @rows(id uuid, kind text, identity_provider text, tenant text, principal text, asked_at timestamptz, answer_by timestamptz, approved_at timestamptz, request_epoch bigint, stage smallint, stage_until timestamptz, notice_at timestamptz, notice_failed boolean, record text, read_hash bytea, operation_existed boolean, max_waiting bigint, waiting_in_batch bigint, issuer text, namespace text, name text, approved_by text, grant_identity_provider text, grant_tenant text, grant_principal text, grant_kind text, details text, issued_at timestamptz, expires_at timestamptz, grant_epoch bigint)
     WHERE n.operation_existed = ((SELECT o.id FROM pawl.operations AS o WHERE o.id = n.id) IS NOT NULL)
       AND (n.max_waiting <= 0 OR n.max_waiting > n.waiting_in_batch + (  -- [Q10] counts the requests under all rules
               SELECT count(*) FROM pawl.requests AS r
                WHERE r.stage = 1 AND r.principal <> '' AND @is_open AND r.id <> n.id
                  AND (r.identity_provider, r.tenant, r.principal, r.kind) = (n.identity_provider, n.tenant, n.principal, n.kind)))
), added AS (
    INSERT INTO pawl.requests
    SELECT a.id, a.kind, a.identity_provider, a.tenant, a.principal, a.asked_at, a.answer_by, a.approved_at, a.request_epoch,
           a.stage, a.stage_until, a.notice_at, a.notice_failed, a.record
      FROM allowed AS a WHERE a.read_hash IS NULL
        ON CONFLICT (id) DO NOTHING
    RETURNING id
), changed AS (
    UPDATE pawl.requests AS r
       SET (asked_at, answer_by, approved_at, epoch, stage, stage_until, notice_at, notice_failed, record)
         = (a.asked_at, a.answer_by, a.approved_at, a.request_epoch, a.stage, a.stage_until, a.notice_at, a.notice_failed, a.record)
      FROM allowed AS a
     WHERE r.id = a.id AND r.id = ANY (ARRAY(SELECT id FROM allowed WHERE read_hash IS NOT NULL))
       AND sha256(convert_to(r.record, 'UTF8')) = a.read_hash            -- compared again after any wait for the row
    RETURNING r.id
), written AS (
    SELECT id FROM added UNION ALL SELECT id FROM changed
), granted AS (
    INSERT INTO pawl.grants (
           id, issuer, namespace, name, approved_by, identity_provider, tenant, principal, kind, details, issued_at, expires_at, epoch)
    SELECT a.id, a.issuer, a.namespace, a.name, a.approved_by, a.grant_identity_provider, a.grant_tenant, a.grant_principal, a.grant_kind, a.details,
           a.issued_at, a.expires_at, a.grant_epoch
      FROM allowed AS a WHERE a.issued_at IS NOT NULL AND a.id = ANY (ARRAY(SELECT id FROM written))
)
SELECT id FROM written
