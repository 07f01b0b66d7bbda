-- Removes from the indexes of open requests up to ?2 requests that expired or started by the time ?1.
-- This only keeps lists fast. Correctness doesn't depend on it.
UPDATE pawl_requests SET stage = 0
WHERE rowid IN (
    SELECT rowid
    FROM pawl_requests AS r
    WHERE stage > 0 AND (stage_until <= ?1 OR stage = 2 AND EXISTS (SELECT 1 FROM pawl_operations AS o WHERE o.id = r.id))
    LIMIT ?2)
