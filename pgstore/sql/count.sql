-- Counts the operations that need attention.
--
-- $1 how long an operation must have been due for recovery to count as stalled
-- $2, $3 the start and the part of a reason that show an action to be pending at its provider
SELECT count(*), count(*) FILTER (WHERE o.status IN (30, 40)),
       count(*) FILTER (WHERE o.status IN (10, 20) AND o.recover_at <= statement_timestamp() - $1::interval),
       coalesce(statement_timestamp() - min(o.created_at), '0'),
       coalesce(statement_timestamp() - min(o.created_at) FILTER (WHERE o.status IN (30, 40)), '0'),
       coalesce(statement_timestamp() - min(o.created_at) FILTER (WHERE o.status IN (10, 20)), '0'),
       coalesce(statement_timestamp() - min(o.created_at) FILTER (WHERE o.status IN (10, 20) AND p.pending), '0'),
       coalesce(statement_timestamp() - min(o.created_at) FILTER (WHERE o.status IN (10, 20) AND NOT p.pending), '0')
  FROM pawl.operations AS o,
       LATERAL (SELECT (strpos(o.reason, $2::text) = 1 OR strpos(o.reason, $3::text) > 0) IS TRUE AS pending) AS p
 WHERE o.status < 50
