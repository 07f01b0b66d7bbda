-- Inserts the missing notifications for the events ?2, due at time ?1. Settled operations are searched from the
-- cursor up to ?3. The first SELECT creates the cursor row on first use. It starts a minute in the past, because the
-- sender may have started slightly later than the gate.
INSERT INTO pawl_notices (operation_id, event, due_at)
SELECT id, event, due_at
FROM (
    SELECT x'' AS id, 'settled' AS event, ?1 - 60000000 AS due_at
    UNION ALL
    SELECT id, 'settled', ?1 FROM pawl_operations
    WHERE settled_at >= (SELECT due_at FROM pawl_notices WHERE operation_id = x'') AND settled_at <= ?3
    UNION ALL
    SELECT id, 'waiting', ?1 FROM pawl_operations INDEXED BY pawl_operations_due
    WHERE settled_at IS NULL AND recover_at IS NULL AND status IN (30, 40)
    UNION ALL
    SELECT id, 'duplicate_suspected', ?1 FROM pawl_operations WHERE marks > 0
)
WHERE event IN (SELECT value FROM json_each(?2))
ON CONFLICT DO NOTHING
