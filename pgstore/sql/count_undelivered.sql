-- Counts the notifications about operations whose delivery failed.
--
-- $1 how long a notification can be due and still count
SELECT count(*)
  FROM pawl.notices AS n
 WHERE n.due_at > statement_timestamp() - $1::interval AND n.problem <> ''
   AND (SELECT true FROM pawl.operations AS o WHERE o.id = n.operation_id)
