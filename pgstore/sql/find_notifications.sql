-- Inserts the missing notifications, and returns a row for each.
--
-- The search for the event 'settled' reads operations in order of creation, from a cursor that is stored in the
-- row with the ID 0. An admission can become visible after a newer one, but only within the configured bounds,
-- so the search stays that far behind the current time. The factor 4 is the most statements in a batch, each of
-- which can take admission_bound. Concurrent searches find the same rows, and the cursor never moves backward.
-- The first search starts a minute in the past, because the sender may have started a moment after the gate.
--
-- $1 events  $2 approximate number of operations to read for 'settled'
WITH here AS MATERIALIZED (
    SELECT statement_timestamp() - (4 * m.admission_bound + m.replication_wait_bound + m.clock_step_bound) AS until
      FROM pawl.meta AS m WHERE m.one AND @session                       -- [A1, A3, A11]
), page AS MATERIALIZED (
    SELECT o.id, o.created_at FROM pawl.operations AS o
     WHERE 'settled' = ANY ($1::text[])
       AND o.created_at > '-infinity'
       AND o.created_at >= (SELECT n.due_at FROM pawl.notices AS n WHERE n.operation_id = '00000000-0000-0000-0000-000000000000' AND n.event = 'settled')
       AND o.created_at < (SELECT h.until FROM here AS h)
     ORDER BY o.created_at
     FETCH FIRST ($2::bigint) ROWS WITH TIES
), moved AS (
    UPDATE pawl.notices AS n
       SET due_at = greatest(n.due_at, (SELECT max(p.created_at) FROM page AS p) + interval '1 microsecond')
     WHERE n.operation_id = '00000000-0000-0000-0000-000000000000' AND n.event = 'settled' AND EXISTS (SELECT FROM page)
)
INSERT INTO pawl.notices (operation_id, event, due_at)
SELECT f.id, f.event, statement_timestamp() - f.before
  FROM (SELECT '00000000-0000-0000-0000-000000000000'::uuid AS id, 'settled' AS event, interval '1 minute' AS before -- creates the cursor
         UNION ALL
        SELECT p.id, 'settled', '0' FROM page AS p
         UNION ALL
        SELECT o.id, 'waiting', '0' FROM pawl.operations AS o
         WHERE o.status < 50 AND o.recover_at IS NULL AND o.status IN (30, 40)
         UNION ALL
        SELECT o.id, 'duplicate_suspected', '0' FROM pawl.operations AS o
         WHERE o.marks > 0) AS f
 WHERE f.event = ANY ($1::text[])
   AND EXISTS (SELECT FROM here)
    ON CONFLICT DO NOTHING
RETURNING event
