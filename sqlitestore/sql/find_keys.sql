-- Finds operations of kind ?3 that use an idempotency key and were settled after ?1 and up to ?2, and when each can
-- be purged [P6].
SELECT rowid, max(settled_at + ?4, coalesce(call_by + ?5, 0)), settled_at -- ?4 is the retention, and ?5 the margin
FROM pawl_operations
WHERE settled_at > ?1 AND settled_at <= ?2
  AND kind = ?3
  AND issuer = '' AND grant_expiry IS NULL -- an erased grant has no issuer either
  AND status IN (50, 60) AND marks = 0
ORDER BY settled_at
LIMIT ?6                                   -- [P4]
