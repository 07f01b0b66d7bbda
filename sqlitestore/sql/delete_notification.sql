-- Deletes a notification, but only if its attempt count is still ?3.
DELETE FROM pawl_notices WHERE operation_id = ?1 AND event = ?2 AND attempts = ?3
