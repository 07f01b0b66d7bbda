-- Runs after the store's time was moved back to ?1. Recovery of an unsettled operation must not wait for a future
-- time [E6], and the call window of an operation with a future admission time must close now [E5].
UPDATE pawl_operations
SET recover_at = min(recover_at, ?1), call_by = iif(created_at > ?1, ?1, call_by)
WHERE settled_at IS NULL AND status < 50
