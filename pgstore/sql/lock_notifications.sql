-- Locks undelivered notifications in the order in which they are due, and skips those that another transaction
-- has locked.
--
-- $1 events, or null  $2 true: only those that are due now; false: all whose event has happened
-- $3 maximum number of rows
WITH locked AS MATERIALIZED (
    SELECT n.event, n.attempts, n.problem, n.due_at, o.*
      FROM pawl.notices AS n
     CROSS JOIN LATERAL (SELECT * FROM pawl.operations AS o WHERE o.id = n.operation_id OFFSET 0) AS o
     WHERE (SELECT @session FROM pawl.meta AS m WHERE m.one)             -- [A1, A3, A11]
       AND n.due_at IS NOT NULL AND n.due_at <= CASE WHEN $2::boolean THEN statement_timestamp() ELSE 'infinity' END
       AND ($2::boolean OR n.event <> 'settled' OR o.status >= 50)
       AND ($1::text[] IS NULL OR n.event = ANY ($1::text[]))
     ORDER BY n.due_at
     LIMIT $3::integer
       FOR UPDATE OF n SKIP LOCKED
)
SELECT clock_timestamp(), o.event, o.attempts, o.problem, o.due_at, @operation FROM locked AS o ORDER BY o.due_at
