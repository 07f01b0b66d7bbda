-- Saves the rate limit state ?2 of receiver ?1. The row has no operation and is never due, so no version of Pawl
-- treats it as a notification.
INSERT INTO pawl_notices (operation_id, event, problem) VALUES (x'00', ?1, ?2)
ON CONFLICT DO UPDATE SET problem = ?2
