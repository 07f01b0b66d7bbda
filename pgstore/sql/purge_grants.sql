-- Deletes grants that have no operation and expired more than retain_operations ago [I1]. It returns their
-- number, and how long the next one has been due.
--
-- $1 maximum number of rows  $2 the minimum time for which they must have been due
WITH due AS MATERIALIZED (
    SELECT g.id, g.expires_at
      FROM pawl.grants AS g
     WHERE g.expires_at > '-infinity' AND g.expires_at <= statement_timestamp() - $2::interval - (
               SELECT m.retain_operations FROM pawl.meta AS m
                WHERE m.one AND @session)                                -- [A11]
       AND (SELECT o.id FROM pawl.operations AS o WHERE o.id = g.id) IS NULL
     ORDER BY g.expires_at
     LIMIT $1::integer + 1
       FOR UPDATE OF g SKIP LOCKED
), numbered AS (
    SELECT id, expires_at, row_number() OVER (ORDER BY expires_at, id) AS n FROM due
), deleted AS (
    DELETE FROM pawl.grants
     WHERE id = ANY ((SELECT array_agg(d.id) FROM numbered AS d WHERE d.n <= $1::integer)::uuid[])
    RETURNING id
)
SELECT (SELECT count(*) FROM deleted),
       (SELECT statement_timestamp() - d.expires_at - m.retain_operations
          FROM numbered AS d, pawl.meta AS m WHERE d.n = $1::integer + 1 AND m.one)
