-- Finds an operation of the kinds ?2 from before the time ?1 that is missing from the index.
SELECT id
FROM pawl_operations AS o INDEXED BY pawl_operations_listed
WHERE created_at < ?1 AND kind IN (SELECT value FROM json_each(?2)) AND erased IS NULL
  AND NOT EXISTS (SELECT 1 FROM pawl_operation_index AS i WHERE i.id = o.id)
LIMIT 1
