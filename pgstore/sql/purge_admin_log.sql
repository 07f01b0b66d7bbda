-- Deletes old entries of the audit log.
--
-- $1 their retention  $2 maximum number of rows
DELETE FROM pawl.admin_log
 WHERE (at, id) IN (
    SELECT e.at, e.id FROM pawl.admin_log AS e
     WHERE e.at <= statement_timestamp() - $1::interval
       AND (SELECT @session FROM pawl.meta AS m WHERE m.one)             -- [A1, A11, P2]
     ORDER BY e.at
     LIMIT $2::integer
       FOR UPDATE SKIP LOCKED
 )
