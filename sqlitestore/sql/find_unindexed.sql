-- The requests after the time ?1 and the ID ?2. Another request can still get the present time, ?3, with a lower ID.
SELECT asked_at, id, principal, tenant, kind, iif(json_valid(record), record ->> '$.Intent.Details', '')
FROM pawl_requests INDEXED BY pawl_requests_listed
WHERE (asked_at, id) > (?1, ?2) AND asked_at < ?3
ORDER BY asked_at, id
LIMIT ?4
