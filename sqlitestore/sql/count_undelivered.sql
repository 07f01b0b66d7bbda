-- Counts the failed notifications about operations that are due after ?1.
SELECT count(*)
FROM pawl_notices AS n
WHERE due_at > ?1 AND problem <> '' AND EXISTS (SELECT 1 FROM pawl_operations AS o WHERE o.id = n.operation_id)
