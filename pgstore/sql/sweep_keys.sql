-- Adds to the table expiring the next operations of a kind that use idempotency keys and are older than its
-- retention period. No index covers the kind, so it reads all operations once, in order of creation, from the
-- cursor swept_to. It returns whether more may remain.
--
-- $1 kind  $2 about how many operations to read
WITH kept AS MATERIALIZED (
    SELECT r.retention, r.swept_to
      FROM pawl.retentions AS r
     WHERE r.kind = $1::text AND (SELECT @session FROM pawl.meta AS m WHERE m.one) -- [A11]
       AND (SELECT true FROM pawl.expiring AS e                          -- don't add rows while the purge is behind
             WHERE e.due_at > '-infinity' AND e.due_at <= statement_timestamp() ORDER BY e.due_at LIMIT 1 OFFSET $2::bigint) IS NULL
       FOR UPDATE SKIP LOCKED
), page AS MATERIALIZED (
    SELECT o.id, o.created_at, o.kind = $1::text AND @has_key_retention AS ours
      FROM pawl.operations AS o
     WHERE o.created_at > '-infinity' AND o.created_at > (SELECT k.swept_to FROM kept AS k)
       AND o.created_at <= statement_timestamp() - (SELECT k.retention FROM kept AS k)
     ORDER BY o.created_at
     FETCH FIRST ($2::bigint) ROWS WITH TIES
), noted AS (
    INSERT INTO pawl.expiring (operation_id, due_at)
    SELECT p.id, p.created_at + (SELECT k.retention FROM kept AS k) FROM page AS p WHERE p.ours
        ON CONFLICT DO NOTHING
), moved AS (
    UPDATE pawl.retentions SET swept_to = (SELECT max(p.created_at) FROM page AS p)
     WHERE kind = $1::text AND EXISTS (SELECT FROM page)
)
SELECT count(*) >= $2::bigint FROM page
