-- Deletes the rows with the rowids ?1.
DELETE FROM pawl_operations WHERE rowid IN (SELECT value FROM json_each(?1))
