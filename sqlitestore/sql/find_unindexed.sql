-- Finds the requests after the position (time ?1, ID ?2). It excludes the current time, ?3, because another request
-- could still get that time and a lower ID.
SELECT asked_at, id, principal, tenant, kind, iif(json_valid(record), record ->> '$.Intent.Details', '')
FROM pawl_requests INDEXED BY pawl_requests_listed
WHERE (asked_at, id) > (?1, ?2) AND asked_at < ?3
ORDER BY asked_at, id
LIMIT ?4
