-- Deletes the index rows of the operations with the rowids ?1.
DELETE FROM pawl_operation_index WHERE id IN (SELECT id FROM pawl_operations WHERE rowid IN (SELECT value FROM json_each(?1)))
