-- Deletes the operation that the health check has just inserted.
DELETE FROM pawl_operations WHERE id = ?1
