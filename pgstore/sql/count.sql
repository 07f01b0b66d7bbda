-- Counts the operations that need attention.
--
-- $1 how long an operation must have been due for recovery to count as stalled
SELECT count(*), count(*) FILTER (WHERE o.status IN (30, 40)),
       count(*) FILTER (WHERE o.status IN (10, 20) AND o.recover_at <= statement_timestamp() - $1::interval),
       coalesce(statement_timestamp() - min(o.created_at), '0'),
       coalesce(statement_timestamp() - min(o.created_at) FILTER (WHERE o.status IN (30, 40)), '0'),
       coalesce(statement_timestamp() - min(o.created_at) FILTER (WHERE o.status IN (10, 20)), '0')
  FROM pawl.operations AS o
 WHERE o.status < 50
