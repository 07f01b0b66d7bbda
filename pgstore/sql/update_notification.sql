-- Updates a notification, unless it has been claimed again since attempt $3.
--
-- $1 ID  $2 event  $3 attempts before  $4 attempts  $5 problem
-- $6 when it is due again, from now, or null if it was accepted
UPDATE pawl.notices
   SET attempts = $4::integer, problem = $5::text, due_at = statement_timestamp() + $6::interval
 WHERE operation_id = $1::uuid AND event = $2::text AND attempts = $3::integer
