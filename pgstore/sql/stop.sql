-- Proving that the server has lost confirmed writes, and stopping the store until it is repaired [A22, A23].
-- docs/internals/sql.md explains the column names, the status codes, and the @macros.

-- name: start_time_of_store
-- Returns the server's start time if it has the whole store, stopped or not.
--
-- $1 store ID  $2 stopOffset  $3 the latest format
SELECT pg_postmaster_start_time() FROM pawl.meta AS m
 WHERE m.one AND m.store_id = $1::uuid AND m.version % $2::integer <= $3::integer

-- name: witnessed
-- $1 IDs
SELECT o.id, o.created_at, o.call_by, o.recover_at, o.status, o.fence, o.entries, o.standing, o.permitted
  FROM pawl.operations AS o
 WHERE o.id = ANY ($1::uuid[])

-- name: save_lost
-- Saves the IDs of lost writes in the audit log, and stops the store if there are any. It returns their number. It
-- omits an operation that a purge can have deleted, also under a retention period that has changed since.
--
-- $1 IDs  $2 kinds  $3 claims  $4 times of creation, or null if the operation exists  $5 the age of the oldest write
-- $6 stopOffset  $7 the kind that ends the stop  $8 the reason
WITH lost AS MATERIALIZED (
    SELECT w.id, w.kind, w.claim
      FROM unnest($1::uuid[], $2::text[], $3::text[], $4::timestamptz[]) AS w (id, kind, claim, created_at)
     WHERE coalesce(w.created_at, 'infinity') > greatest(
               (SELECT statement_timestamp() + m.clock_step_bound
                       - least(m.retain_operations, (SELECT r.retention FROM pawl.retentions AS r WHERE r.kind = w.kind))
                  FROM pawl.meta AS m WHERE m.one),
               (SELECT max(e.at) FROM pawl.admin_log AS e
                 WHERE e.type = 'change-timings' AND e.kind = '' AND e.at >= (SELECT min(c) FROM unnest($4::timestamptz[]) AS c)))
       AND w.id NOT IN (SELECT e.operation_id FROM pawl.admin_log AS e
                         WHERE e.type = 'lost' AND e.at > statement_timestamp() - $5::interval)
), stopped AS (
    UPDATE pawl.meta AS m SET version = m.version + $6::integer, revision = m.revision + $6::integer
     WHERE m.one AND m.version < $6::integer AND EXISTS (SELECT FROM lost)
    RETURNING m.one
), logged AS (
    INSERT INTO pawl.admin_log (at, id, type, actor, operation_id, kind, tenant_hash, change)
    SELECT statement_timestamp(), gen_random_uuid(), 'pause', '', '00000000-0000-0000-0000-000000000000', $7::text, '', $8::text
      FROM stopped
     UNION ALL
    SELECT statement_timestamp(), gen_random_uuid(), 'lost', '', l.id, l.kind, '', l.claim FROM lost AS l
)
SELECT count(*) FROM lost

-- name: part_stop_time
-- When the latest stop began. $1 is the kind that ends it.
(SELECT max(b.at) FROM pawl.admin_log AS b WHERE b.type = 'pause' AND b.kind = $1::text)

-- name: part_saved_and_unimported
-- The entries e of the latest stop whose IDs no import has listed since.
pawl.admin_log AS e
 WHERE e.type = 'lost' AND e.at >= @stop_time
   AND (SELECT bool_or(i.type = 'import' AND i.at >= @stop_time) FROM pawl.entries AS i WHERE i.operation_id = e.operation_id) IS NOT TRUE

-- name: unimported
-- $1 the kind that ends the stop  $2 stopOffset
SELECT e.operation_id, e.kind, e.change FROM @saved_and_unimported
   AND (SELECT @session AND m.version > $2::integer FROM pawl.meta AS m WHERE m.one) -- [A1, A11]
 ORDER BY e.at, e.id

-- name: repair_state
-- Returns a row if the store is stopped: whether all grants were invalidated since, and how many IDs await an import.
--
-- $1 the kind that ends the stop  $2 stopOffset
SELECT EXISTS (SELECT FROM pawl.admin_log AS e WHERE e.type = 'invalidate-grants' AND e.at >= @stop_time),
       (SELECT count(*) FROM @saved_and_unimported)
  FROM pawl.meta AS m
 WHERE m.one AND @session AND m.version > $2::integer                    -- [A1, A3, A11]

-- name: end_stop
-- $1 stopOffset
UPDATE pawl.meta AS m SET version = m.version - $1::integer, revision = m.revision - $1::integer WHERE m.one
