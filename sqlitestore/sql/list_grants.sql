-- One page, newest first, after the grant with the time ?1 and the ID ?2.
SELECT *
FROM pawl_grants
WHERE (issued_at, id) < (?1, ?2)
  AND (?3 IS NULL OR kind IN (SELECT value FROM json_each(?3)))
  AND (?4 IS NULL OR tenant IN (SELECT value FROM json_each(?4)))
ORDER BY issued_at DESC, id DESC
LIMIT ?5
