-- Outcomes, takeovers, and erasures.
-- docs/internals/sql.md explains the column names, the status codes, and the @macros.

-- name: part_reported
-- What the witness needs of an outcome, whose operation another instance can have admitted [A22].
o.id, o.issuer, o.name, o.kind, o.tenant, o.created_at, o.fence, o.entries

-- name: report
-- Saves the outcomes of operations that are unchanged since their admission. For any other operation, it writes
-- nothing, and the caller falls back to Change and the logic in package rules.
UPDATE pawl.operations AS o
   SET status = n.status, result = n.result, reason = n.reason,
       lease_until = least(o.lease_until, statement_timestamp()),
       fence = o.fence + CASE WHEN n.status >= 50 THEN 1 ELSE 0 END,     -- [M2]
       settled_at = CASE WHEN n.status >= 50 THEN statement_timestamp() END,
       recover_at = CASE WHEN n.status < 50 THEN statement_timestamp() + n.recovery_delay END,
       permitted = CASE WHEN n.status < 50 THEN 0 ELSE o.permitted END
  FROM @rows(id uuid, fence bigint, owned_since timestamptz, status smallint, result bytea, reason text, recovery_delay interval)
 WHERE o.id = n.id AND @among(o.id)
   AND o.fence = n.fence AND o.owned_since = n.owned_since               -- [O1]
   AND o.status + 0 = 10                                                 -- [M3] "+ 0" stops the planner from scanning all unsettled rows
   AND o.standing <= 1                                                   -- [M3]
RETURNING @reported

-- name: settle
-- A cheaper form of "report" for final outcomes, which are the common case.
UPDATE pawl.operations AS o
   SET status = n.status, result = n.result, reason = n.reason,
       lease_until = least(o.lease_until, statement_timestamp()),
       fence = o.fence + 1,                                              -- [M2]
       settled_at = statement_timestamp(), recover_at = NULL
  FROM @rows(id uuid, fence bigint, owned_since timestamptz, status smallint, result bytea, reason text)
 WHERE o.id = n.id AND @among(o.id)
   AND o.fence = n.fence AND o.owned_since = n.owned_since               -- [O1]
   AND o.status + 0 = 10                                                 -- [M3]
   AND o.standing <= 1                                                   -- [M3]
RETURNING @reported

-- name: lock
-- Locks an operation and reads it. The time is read after any wait for the lock [O4].
--
-- $1 ID
WITH locked AS MATERIALIZED (
    SELECT * FROM pawl.operations AS o
     WHERE o.id = $1::uuid
       AND (SELECT @session FROM pawl.meta AS m WHERE m.one)             -- [A1, A3, A11]
       FOR UPDATE
)
SELECT clock_timestamp(), @locked_operation FROM locked AS o

-- name: lock_batch
-- Like "lock", for a batch. The time in the last row is read after all waits for locks [O4].
--
-- $1 IDs
SELECT o.id, clock_timestamp(), @locked_operation
  FROM (SELECT * FROM pawl.operations AS o
         WHERE o.id = ANY ($1::uuid[])
           AND (SELECT @batch_session FROM pawl.meta AS m WHERE m.one)           -- [A1, A3, A11]
         ORDER BY o.id
           FOR UPDATE) AS o

-- name: take_over
-- Locks operations that are due for recovery, the longest due first, and skips those that another transaction
-- has locked [O2]. The time is read after any wait [O4].
--
-- $1 kinds, or null  $2 tenants, or null  $3 issuers, or null  $4 maximum number of rows
WITH locked AS MATERIALIZED (
    SELECT * FROM pawl.operations AS o
     WHERE (SELECT @session FROM pawl.meta AS m WHERE m.one)             -- [A1, A3, A11]
       AND o.status < 50 AND o.status IN (10, 20)
       AND o.recover_at <= statement_timestamp()
       AND ($1::text[] IS NULL OR o.kind = ANY ($1::text[]))
       AND ($2::text[] IS NULL OR o.tenant = ANY ($2::text[]))
       AND ($3::text[] IS NULL OR o.issuer = ANY ($3::text[]))
     ORDER BY o.recover_at
     LIMIT $4::integer
       FOR UPDATE SKIP LOCKED
)
SELECT clock_timestamp(), @locked_operation FROM locked AS o ORDER BY o.recover_at

-- name: change
-- Writes the new states of operations that this transaction has locked. Each parameter is an array with a value
-- for each of them.
UPDATE pawl.operations AS o
   SET status = n.status, result = n.result, reason = n.reason, settled_at = n.settled_at, settled_by = n.settled_by,
       fence = n.fence, owned_since = n.owned_since, lease_until = n.lease_until, recover_at = n.recover_at,
       takeovers = n.takeovers, standing = n.standing, permitted = n.permitted, marks = n.marks, entries = n.entries,
       call_by = n.call_by, no_effect = n.no_effect
  FROM (SELECT unnest($1::uuid[]) AS id, unnest($2::smallint[]) AS status, unnest($3::bytea[]) AS result, unnest($4::text[]) AS reason,
               unnest($5::timestamptz[]) AS settled_at, unnest($6::text[]) AS settled_by, unnest($7::bigint[]) AS fence,
               unnest($8::timestamptz[]) AS owned_since, unnest($9::timestamptz[]) AS lease_until,
               unnest($10::timestamptz[]) AS recover_at, unnest($11::bigint[]) AS takeovers, unnest($12::bigint[]) AS standing,
               unnest($13::bigint[]) AS permitted, unnest($14::smallint[]) AS marks, unnest($15::bigint[]) AS entries,
               unnest($16::timestamptz[]) AS call_by, unnest($17::boolean[]) AS no_effect) AS n
 WHERE o.id = n.id AND o.id = ANY ($1::uuid[])

-- name: insert_entries
-- Adds entries to the logs of operations that this transaction has locked. Each parameter is an array with a
-- value for each entry.
INSERT INTO pawl.entries (operation_id, number, at, type, fence, source, outcome, effect, reason)
SELECT unnest($1::uuid[]), unnest($2::bigint[]), unnest($3::timestamptz[]), unnest($4::text[]), unnest($5::bigint[]),
       unnest($6::text[]), unnest($7::text[]), unnest($8::text[]), unnest($9::text[])

-- name: erase
-- Erases the personal data of an operation that this transaction has locked and of its log, and deletes its
-- grant.
--
-- $1 ID  $2 hashes
WITH erased_log AS (
    UPDATE pawl.entries SET reason = '' WHERE operation_id = $1::uuid
), deleted_grant AS (
    DELETE FROM pawl.grants WHERE id = $1::uuid
)
UPDATE pawl.operations
   SET issuer = '', namespace = '', name = '', details = '', identity_provider = '', tenant = '', principal = '',
       scopes = NULL, generation = '', reason = '', erased = $2::bytea,
       result = CASE WHEN result IS NOT NULL THEN ''::bytea END
 WHERE id = $1::uuid

-- name: delete_request
-- Erases a request, along with its decisions.
DELETE FROM pawl.requests WHERE id = $1::uuid
