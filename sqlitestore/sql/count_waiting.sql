-- Counts the requests that are pending at time ?1 in epoch ?2, and returns the age of the oldest.
SELECT count(*), ?1 - min(asked_at)
FROM pawl_requests AS r INDEXED BY pawl_requests_open
WHERE stage > 0 AND stage = 1 AND stage_until > ?1 AND epoch = ?2
  AND NOT EXISTS (SELECT 1 FROM pawl_operations AS o WHERE o.id = r.id)
