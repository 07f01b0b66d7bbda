-- Stores the state ?2 of the receiver ?1. The row has no operation and is never due, so each version of Pawl leaves it alone.
INSERT INTO pawl_notices (operation_id, event, problem) VALUES (x'00', ?1, ?2)
ON CONFLICT DO UPDATE SET problem = ?2
