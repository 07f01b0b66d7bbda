-- The next ?2 IDs in the index after ?1, and whether their requests exist.
SELECT id, EXISTS (SELECT 1 FROM pawl_requests AS r WHERE r.id = i.id)
FROM pawl_request_index AS i INDEXED BY pawl_request_index_id
WHERE id > ?1
GROUP BY id
ORDER BY id
LIMIT ?2
