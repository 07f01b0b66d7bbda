-- One page, newest first, after the entry with the time ?1 and the ID ?2.
SELECT at, id, type, actor, operation_id, kind, tenant_hash, change
FROM pawl_admin_log
WHERE (at, id) < (?1, ?2)
  AND (?3 IS NULL OR kind IN (SELECT value FROM json_each(?3)))
  AND (?4 IS NULL OR tenant_hash IN (SELECT value FROM json_each(?4)))
ORDER BY at DESC, id DESC
LIMIT ?5
