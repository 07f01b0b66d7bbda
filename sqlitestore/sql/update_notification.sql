-- Updates a notification, but only if its attempt count is still ?3.
UPDATE pawl_notices SET attempts = ?4, problem = ?5, due_at = ?6
WHERE operation_id = ?1 AND event = ?2 AND attempts = ?3
