-- Like list_requests.sql, of the requests at the stage ?7, at the time ?8 in the epoch ?9.
SELECT asked_at, id
FROM pawl_requests AS r INDEXED BY pawl_requests_open
WHERE (asked_at, id) < (?1, ?2)
  AND stage > 0 AND stage = ?7 AND stage_until > ?8 AND epoch = ?9
  AND NOT EXISTS (SELECT 1 FROM pawl_operations AS o WHERE o.id = r.id)
  AND (?3 IS NULL OR kind IN (SELECT value FROM json_each(?3)))
  AND (?4 IS NULL OR tenant IN (SELECT value FROM json_each(?4)))
  AND (?5 IS NULL OR principal IN (SELECT value FROM json_each(?5)))
ORDER BY asked_at DESC, id DESC
LIMIT ?6
