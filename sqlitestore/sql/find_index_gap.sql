-- Finds a request from before time ?1 that is missing from the index.
SELECT id
FROM pawl_requests AS r INDEXED BY pawl_requests_listed
WHERE asked_at < ?1
  AND NOT EXISTS (SELECT 1 FROM pawl_request_index AS i WHERE i.id = r.id AND i.asked_at = r.asked_at)
LIMIT 1
