-- The search for duplicates [Q13].
-- docs/internals/sql.md explains the column names and the status codes.

-- name: match_requests
-- The requests with one of the tenants ?1, the kinds ?2, and the details ?3, from the time ?4 until before ?5.
-- It returns the details themselves, because a subquery for their position would parse ?3 again for each row.
SELECT r.asked_at, r.id, r.record ->> '$.Use.Issuer', r.tenant, r.kind, r.record ->> '$.Intent.Details',
       coalesce(o.status, 0), o.settled_at, coalesce(o.settled_by, '')
FROM pawl_requests AS r INDEXED BY pawl_requests_listed
LEFT JOIN pawl_operations AS o ON o.id = r.id
WHERE r.asked_at >= ?4 AND r.asked_at < ?5
  AND r.tenant IN (SELECT value FROM json_each(?1))
  AND r.kind IN (SELECT value FROM json_each(?2))
  AND r.record ->> '$.Intent.Details' IN (SELECT value FROM json_each(?3))

-- name: match_indexed_requests
-- Like "match_requests", for the requests that the index has under one of the hashes ?6.
SELECT r.asked_at, r.id, r.record ->> '$.Use.Issuer', r.tenant, r.kind, r.record ->> '$.Intent.Details',
       coalesce(o.status, 0), o.settled_at, coalesce(o.settled_by, '')
FROM pawl_request_index AS i CROSS JOIN pawl_requests AS r ON r.id = i.id AND r.asked_at = i.asked_at
LEFT JOIN pawl_operations AS o ON o.id = r.id
WHERE i.hash IN (SELECT value FROM json_each(?6)) AND i.asked_at >= ?4 AND i.asked_at < ?5
  AND r.tenant IN (SELECT value FROM json_each(?1))
  AND r.kind IN (SELECT value FROM json_each(?2))
  AND r.record ->> '$.Intent.Details' IN (SELECT value FROM json_each(?3))
LIMIT ?7

-- name: find_scan_cutoff_requests
-- The time at which a scan of a limited size stops: that of the request that follows the ?3 newest ones
-- from the time ?1 until before ?2.
SELECT asked_at FROM pawl_requests INDEXED BY pawl_requests_listed
WHERE asked_at >= ?1 AND asked_at < ?2
ORDER BY asked_at DESC
LIMIT 1 OFFSET ?3

-- name: match_operations
-- Like "match_requests", for operations. The details come first, because they rule out the most rows.
SELECT created_at, r.id, issuer, tenant, kind, details, status, settled_at, settled_by
FROM pawl_operations AS r INDEXED BY pawl_operations_listed
WHERE created_at >= ?4 AND created_at < ?5
  AND details IN (SELECT value FROM json_each(?3))
  AND tenant IN (SELECT value FROM json_each(?1))
  AND kind IN (SELECT value FROM json_each(?2))

-- name: match_indexed_operations
-- Like "match_operations", for the operations that the index has under one of the hashes ?6.
SELECT created_at, r.id, issuer, tenant, kind, details, status, settled_at, settled_by
FROM pawl_operation_index AS i CROSS JOIN pawl_operations AS r ON r.id = i.id
WHERE i.hash IN (SELECT value FROM json_each(?6)) AND created_at >= ?4 AND created_at < ?5
  AND details IN (SELECT value FROM json_each(?3))
  AND tenant IN (SELECT value FROM json_each(?1))
  AND kind IN (SELECT value FROM json_each(?2))
LIMIT ?7

-- name: match_unsettled
-- Like "match_operations", for the unsettled operations of any time.
SELECT created_at, r.id, issuer, tenant, kind, details, status, settled_at, settled_by
FROM pawl_operations AS r INDEXED BY pawl_operations_due
WHERE settled_at IS NULL AND status < 50
  AND details IN (SELECT value FROM json_each(?3))
  AND tenant IN (SELECT value FROM json_each(?1))
  AND kind IN (SELECT value FROM json_each(?2))

-- name: find_scan_cutoff_operations
-- Like "find_scan_cutoff_requests", for operations.
SELECT created_at FROM pawl_operations INDEXED BY pawl_operations_listed
WHERE created_at >= ?1 AND created_at < ?2
ORDER BY created_at DESC
LIMIT 1 OFFSET ?3

-- name: rule_out_duplicates
-- Returns 1 if only the ID ?1 has the action with the tenant ?2, the kind ?3, the details ?4, and the hash ?5. The
-- indexes lack the requests from the time ?6 on, and the operations from the time ?7 on. If it would have to scan more
-- than ?8 of either, it returns 0. Unlike the searches above, it takes no lists, each of which needs a temporary table.
SELECT CASE
    WHEN EXISTS (SELECT 1 FROM pawl_request_index WHERE hash = ?5 AND id <> ?1) THEN 0
    WHEN EXISTS (SELECT 1 FROM pawl_operation_index WHERE hash = ?5 AND id <> ?1) THEN 0
    WHEN (SELECT 1 FROM pawl_requests INDEXED BY pawl_requests_listed WHERE asked_at >= ?6 LIMIT 1 OFFSET ?8) THEN 0
    WHEN (SELECT 1 FROM pawl_operations INDEXED BY pawl_operations_listed WHERE created_at >= ?7 LIMIT 1 OFFSET ?8) THEN 0
    WHEN EXISTS (
        SELECT 1 FROM pawl_requests INDEXED BY pawl_requests_listed
        WHERE asked_at >= ?6 AND id <> ?1 AND tenant = ?2 AND kind = ?3 AND record ->> '$.Intent.Details' = ?4) THEN 0
    WHEN EXISTS (
        SELECT 1 FROM pawl_operations INDEXED BY pawl_operations_listed
        WHERE created_at >= ?7 AND id <> ?1 AND details = ?4 AND tenant = ?2 AND kind = ?3) THEN 0
    ELSE 1
END
