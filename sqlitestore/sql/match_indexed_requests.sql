-- Like match_requests.sql, for the requests that the index has under one of the hashes ?6.
SELECT r.asked_at, r.id, r.record ->> '$.Use.Issuer', r.tenant, r.kind,
       (SELECT min(key) FROM json_each(?3) WHERE value = r.record ->> '$.Intent.Details'),
       coalesce(o.status, 0), o.settled_at, coalesce(o.settled_by, '')
FROM pawl_request_index AS i CROSS JOIN pawl_requests AS r ON r.id = i.id AND r.asked_at = i.asked_at
LEFT JOIN pawl_operations AS o ON o.id = r.id
WHERE i.hash IN (SELECT value FROM json_each(?6)) AND i.asked_at >= ?4 AND i.asked_at < ?5
  AND r.tenant IN (SELECT value FROM json_each(?1))
  AND r.kind IN (SELECT value FROM json_each(?2))
  AND r.record ->> '$.Intent.Details' IN (SELECT value FROM json_each(?3))
LIMIT ?7
