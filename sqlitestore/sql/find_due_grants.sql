-- Grants without an operation that could already be deleted at the time ?1, and since when. ?2 is the retention [I1].
SELECT rowid, expires_at + ?2
FROM pawl_grants
WHERE expires_at <= ?1 - ?2
  AND NOT EXISTS (SELECT 1 FROM pawl_operations WHERE pawl_operations.id = pawl_grants.id)
ORDER BY expires_at
LIMIT ?3 -- [P4]
