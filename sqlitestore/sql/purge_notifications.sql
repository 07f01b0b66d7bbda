-- Deletes the notifications about the operations with the rowids ?1.
DELETE FROM pawl_notices WHERE operation_id IN (SELECT id FROM pawl_operations WHERE rowid IN (SELECT value FROM json_each(?1)))
