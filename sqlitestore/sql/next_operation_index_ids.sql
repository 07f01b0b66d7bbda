-- The next ?2 IDs in the index after ?1, and whether their operations still have an action.
SELECT id, EXISTS (SELECT 1 FROM pawl_operations AS o WHERE o.id = i.id AND o.erased IS NULL)
FROM pawl_operation_index AS i
WHERE id > ?1
ORDER BY id
LIMIT ?2
