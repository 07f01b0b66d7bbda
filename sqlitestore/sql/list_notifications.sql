-- Lists the notifications for the events ?1 that are due by ?2, earliest first.
SELECT n.event, n.attempts, n.problem, n.due_at, o.*
FROM pawl_notices AS n JOIN pawl_operations AS o ON o.id = n.operation_id
WHERE n.due_at <= ?2 AND (?1 IS NULL OR n.event IN (SELECT value FROM json_each(?1)))
ORDER BY n.due_at
LIMIT ?3
