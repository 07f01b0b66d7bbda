-- After a restore, any unsettled operation may have been performed without a record. Adding ?1 outstanding call
-- permits makes recovery assume that it was [A12].
UPDATE pawl_operations
SET standing = standing + ?1, fence = fence + 1, lease_until = min(lease_until, ?2)
WHERE settled_at IS NULL AND status < 50
