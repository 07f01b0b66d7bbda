-- One page, newest first, after the request with the time ?1 and the ID ?2. It ends at the time ?7.
SELECT asked_at, id
FROM pawl_requests
WHERE (asked_at, id) < (?1, ?2) AND asked_at >= ?7
  AND (?3 IS NULL OR kind IN (SELECT value FROM json_each(?3)))
  AND (?4 IS NULL OR tenant IN (SELECT value FROM json_each(?4)))
  AND (?5 IS NULL OR principal IN (SELECT value FROM json_each(?5)))
ORDER BY asked_at DESC, id DESC
LIMIT ?6
