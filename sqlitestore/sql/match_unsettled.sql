-- Like match_operations.sql, for the unsettled operations of any time.
SELECT created_at, r.id, issuer, tenant, kind, (SELECT min(key) FROM json_each(?3) WHERE value = r.details),
       status, settled_at, settled_by
FROM pawl_operations AS r INDEXED BY pawl_operations_due
WHERE settled_at IS NULL AND status < 50
  AND details IN (SELECT value FROM json_each(?3))
  AND tenant IN (SELECT value FROM json_each(?1))
  AND kind IN (SELECT value FROM json_each(?2))
