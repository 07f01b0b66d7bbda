-- The requests with one of the tenants ?1, the kinds ?2, and the details ?3, from the time ?4 until before ?5.
SELECT r.asked_at, r.id, r.record ->> '$.Use.Issuer', r.tenant, r.kind,
       (SELECT min(key) FROM json_each(?3) WHERE value = r.record ->> '$.Intent.Details'),
       coalesce(o.status, 0), o.settled_at, coalesce(o.settled_by, '')
FROM pawl_requests AS r INDEXED BY pawl_requests_listed
LEFT JOIN pawl_operations AS o ON o.id = r.id
WHERE r.asked_at >= ?4 AND r.asked_at < ?5
  AND r.tenant IN (SELECT value FROM json_each(?1))
  AND r.kind IN (SELECT value FROM json_each(?2))
  AND r.record ->> '$.Intent.Details' IN (SELECT value FROM json_each(?3))
