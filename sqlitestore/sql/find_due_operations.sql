-- Finds operations that can be purged at time ?1, and when each became eligible.
SELECT rowid, max(settled_at + ?2, coalesce(grant_expiry + ?3 + 1, 0))
FROM pawl_operations
WHERE settled_at <= ?1 - ?2 -- ?2 is the retention; unsettled rows have no such time [P3]
  AND status >= 50          -- [P3]
  AND (grant_expiry IS NULL OR grant_expiry < ?1 - ?3) -- ?3 is the leeway and the margin [P1]
ORDER BY settled_at
LIMIT ?4                    -- [P4]
