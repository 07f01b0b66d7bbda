-- Like match_operations.sql, for the operations that the index has under one of the hashes ?6.
SELECT created_at, r.id, issuer, tenant, kind, (SELECT min(key) FROM json_each(?3) WHERE value = r.details),
       status, settled_at, settled_by
FROM pawl_operation_index AS i CROSS JOIN pawl_operations AS r ON r.id = i.id
WHERE i.hash IN (SELECT value FROM json_each(?6)) AND created_at >= ?4 AND created_at < ?5
  AND details IN (SELECT value FROM json_each(?3))
  AND tenant IN (SELECT value FROM json_each(?1))
  AND kind IN (SELECT value FROM json_each(?2))
LIMIT ?7
