-- Processes the due rows of the table expiring. It deletes the operations that are past their kind's retention
-- period, with their logs [P4, P6]. It postpones the rows of operations that aren't yet, and removes all other
-- rows. It returns the same columns as purge_operations.sql.
--
-- $1 maximum number of rows
WITH due AS MATERIALIZED (
    SELECT e.operation_id AS id, e.due_at
      FROM pawl.expiring AS e
     WHERE e.due_at > '-infinity'
       AND e.due_at <= (SELECT statement_timestamp() FROM pawl.meta AS m WHERE m.one AND @session) -- [A11, P2]
     ORDER BY e.due_at
     LIMIT $1::integer + 1
       FOR UPDATE SKIP LOCKED
), taken AS MATERIALIZED (
    SELECT ARRAY(SELECT d.id FROM due AS d LIMIT $1::integer) AS ids
), judged AS MATERIALIZED (
    SELECT o.id, @due AS at
      FROM pawl.operations AS o
     WHERE o.id = ANY ((SELECT t.ids FROM taken AS t)::uuid[]) AND @has_key_retention
       AND (SELECT r.retention FROM pawl.retentions AS r WHERE r.kind = o.kind) IS NOT NULL
), chosen AS MATERIALIZED (
    SELECT ARRAY(SELECT o.id FROM pawl.operations AS o                   -- locking rereads each row, which may have changed
                  WHERE o.id = ANY (ARRAY(SELECT j.id FROM judged AS j WHERE j.at <= statement_timestamp()))
                    AND @has_key_retention AND @due <= statement_timestamp()
                    FOR UPDATE OF o SKIP LOCKED) AS ids
), later AS (
    INSERT INTO pawl.expiring (operation_id, due_at)
    SELECT j.id, CASE WHEN j.at > statement_timestamp() THEN j.at ELSE statement_timestamp() + interval '1 second' END
      FROM judged AS j WHERE j.id <> ALL ((SELECT c.ids FROM chosen AS c)::uuid[])
        ON CONFLICT (operation_id) DO UPDATE SET due_at = excluded.due_at
    RETURNING operation_id
), done AS (
    DELETE FROM pawl.expiring
     WHERE operation_id = ANY (ARRAY(SELECT unnest(t.ids) FROM taken AS t EXCEPT SELECT l.operation_id FROM later AS l))
), log AS (
    DELETE FROM pawl.entries WHERE operation_id = ANY ((SELECT c.ids FROM chosen AS c)::uuid[])
) /* capabilities */, deleted AS (
    DELETE FROM pawl.operations WHERE id = ANY ((SELECT c.ids FROM chosen AS c)::uuid[])
    RETURNING id
)
SELECT (SELECT count(*) FROM deleted), (SELECT statement_timestamp() - d.due_at FROM due AS d OFFSET $1::integer)
