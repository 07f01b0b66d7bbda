-- Advances the cursor: every operation that was settled up to ?1 has had its notification created.
UPDATE pawl_notices SET due_at = ?1 + 1 WHERE operation_id = x''
