-- Inserts operations for idempotency keys, which uses the keys [A2]. It returns a row for each admitted
-- operation.
--
-- If another transaction is inserting the same ID, this statement waits for it. If that transaction commits,
-- this statement inserts nothing. If it rolls back, this statement inserts its row.
@admission NULL::timestamptz
  FROM @new_operations
 WHERE n.kind <> ALL (@guarded)                                          -- [Q5]
ON CONFLICT (id) DO NOTHING                                              -- [A7] any other violation is an error
RETURNING id, created_at, grant_expiry
