-- Like purge_grants.sql, for requests that have no operation and no grant.
WITH kept AS MATERIALIZED (
    SELECT statement_timestamp() - m.retain_operations AS since FROM pawl.meta AS m WHERE m.one AND @session -- [A11]
), due AS MATERIALIZED (
    SELECT r.id, r.answer_by
      FROM pawl.requests AS r
     WHERE r.asked_at > '-infinity' AND r.asked_at <= (SELECT since - $2::interval FROM kept)
       AND r.answer_by <= (SELECT since FROM kept)
       AND (SELECT o.id FROM pawl.operations AS o WHERE o.id = r.id) IS NULL
       AND (SELECT g.id FROM pawl.grants AS g WHERE g.id = r.id) IS NULL
     ORDER BY r.asked_at
     LIMIT $1::integer + 1
       FOR UPDATE OF r SKIP LOCKED
), deleted AS (
    DELETE FROM pawl.requests WHERE id = ANY (ARRAY(SELECT d.id FROM due AS d LIMIT $1::integer))
    RETURNING id
)
SELECT (SELECT count(*) FROM deleted), (SELECT (SELECT since FROM kept) - d.answer_by FROM due AS d OFFSET $1::integer)
