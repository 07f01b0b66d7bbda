-- Like list_requests.sql, for the requests that the index has under the hash ?7.
SELECT i.asked_at, i.id
FROM pawl_request_index AS i CROSS JOIN pawl_requests AS r ON r.id = i.id AND r.asked_at = i.asked_at
WHERE i.hash = ?7 AND (i.asked_at, i.id) < (?1, ?2)
  AND (?3 IS NULL OR kind IN (SELECT value FROM json_each(?3)))
  AND (?4 IS NULL OR tenant IN (SELECT value FROM json_each(?4)))
  AND (?5 IS NULL OR principal IN (SELECT value FROM json_each(?5)))
ORDER BY i.asked_at DESC, i.id DESC
LIMIT ?6
