-- Finds requests with no operation and no grant that can be purged at time ?1, and when each became eligible.
-- ?2 is the retention period. Only requests submitted at least that long before ?4 are searched.
SELECT rowid, answer_by + ?2
FROM pawl_requests AS r
WHERE asked_at <= ?4 - ?2 AND answer_by <= ?1 - ?2
  AND NOT EXISTS (SELECT 1 FROM pawl_operations AS o WHERE o.id = r.id)
  AND NOT EXISTS (SELECT 1 FROM pawl_grants AS g WHERE g.id = r.id)
ORDER BY asked_at
LIMIT ?3 -- [P4]
