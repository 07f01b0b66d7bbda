-- Like skip_requests.sql, for operations.
SELECT created_at FROM pawl_operations INDEXED BY pawl_operations_listed
WHERE created_at >= ?1 AND created_at < ?2
ORDER BY created_at DESC
LIMIT 1 OFFSET ?3
