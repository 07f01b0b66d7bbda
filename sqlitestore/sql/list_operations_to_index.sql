-- The operations of the kinds ?3, from the time ?1 until before ?2.
SELECT id, tenant, kind, details FROM pawl_operations INDEXED BY pawl_operations_listed
WHERE created_at >= ?1 AND created_at < ?2 AND kind IN (SELECT value FROM json_each(?3)) AND erased IS NULL
