-- Deletes the index rows of the requests with the rowids ?1.
DELETE FROM pawl_request_index WHERE id IN (SELECT id FROM pawl_requests WHERE rowid IN (SELECT value FROM json_each(?1)))
