-- Finds operations that are due for recovery, most overdue first [O2]. The caller holds the write lock.
SELECT *
FROM pawl_operations
WHERE settled_at IS NULL AND recover_at <= ?1
  AND status IN (10, 20)
  AND (?2 IS NULL OR kind IN (SELECT value FROM json_each(?2)))
  AND (?3 IS NULL OR tenant IN (SELECT value FROM json_each(?3)))
  AND (?4 IS NULL OR issuer IN (SELECT value FROM json_each(?4)))
ORDER BY recover_at
LIMIT ?5
