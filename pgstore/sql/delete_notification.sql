-- Deletes a notification, unless it has been claimed again since attempt $3.
--
-- $1 ID  $2 event  $3 attempts
DELETE FROM pawl.notices WHERE operation_id = $1::uuid AND event = $2::text AND attempts = $3::integer
