-- The fast path for an outcome from the first owner. All other cases read the row and apply the full rules.
UPDATE pawl_operations
SET status = ?, result = ?, reason = ?, settled_at = ?, recover_at = ?,
    lease_until = min(lease_until, ?),
    fence = fence + ?,                      -- a final outcome increments the fencing token [M2]
    permitted = iif(?, permitted, 0)        -- after "unknown", the call permit can't be released [O5]
WHERE id = ? AND fence = ? AND owned_since = ? -- the current owner [O1]
  AND status = 10
  AND standing <= 1                         -- no other call can have succeeded [M3]
