-- Like match_requests.sql, for operations. The details come first, because they rule out the most rows.
SELECT created_at, r.id, issuer, tenant, kind, (SELECT min(key) FROM json_each(?3) WHERE value = r.details),
       status, settled_at, settled_by
FROM pawl_operations AS r INDEXED BY pawl_operations_listed
WHERE created_at >= ?4 AND created_at < ?5
  AND details IN (SELECT value FROM json_each(?3))
  AND tenant IN (SELECT value FROM json_each(?1))
  AND kind IN (SELECT value FROM json_each(?2))
