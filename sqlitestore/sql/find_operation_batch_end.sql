-- The time of the operation that follows the ?3 oldest ones from the time ?1 until before ?2.
SELECT created_at FROM pawl_operations INDEXED BY pawl_operations_listed
WHERE created_at >= ?1 AND created_at < ?2
ORDER BY created_at
LIMIT 1 OFFSET ?3
