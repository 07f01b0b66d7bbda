-- One page, newest first, after the row with the time ?1 and the ID ?2.
SELECT *
FROM pawl_operations
WHERE (created_at, id) < (?1, ?2)
  AND (?3 IS NULL OR status IN (SELECT value FROM json_each(?3)))
  AND (?4 IS NULL OR kind IN (SELECT value FROM json_each(?4)))
  AND (?5 IS NULL OR tenant IN (SELECT value FROM json_each(?5)))
  AND (?6 IS NULL OR issuer IN (SELECT value FROM json_each(?6)))
ORDER BY created_at DESC, id DESC
LIMIT ?7
