-- Requests without an operation and a grant that may be deleted at the time ?1, and since when. ?2 is the retention.
-- The search ends at the requests that were submitted a retention period before ?4.
SELECT rowid, answer_by + ?2
FROM pawl_requests AS r
WHERE asked_at <= ?4 - ?2 AND answer_by <= ?1 - ?2
  AND NOT EXISTS (SELECT 1 FROM pawl_operations AS o WHERE o.id = r.id)
  AND NOT EXISTS (SELECT 1 FROM pawl_grants AS g WHERE g.id = r.id)
ORDER BY asked_at
LIMIT ?3 -- [P4]
