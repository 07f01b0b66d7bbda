-- Finds unused grants that can be purged at time ?1, and when each became eligible. ?2 is the retention period [I1].
SELECT rowid, expires_at + ?2
FROM pawl_grants
WHERE expires_at <= ?1 - ?2
  AND NOT EXISTS (SELECT 1 FROM pawl_operations WHERE pawl_operations.id = pawl_grants.id)
ORDER BY expires_at
LIMIT ?3 -- [P4]
