-- Summaries of rows, for searches and counts.
-- docs/internals/sql.md explains the column names and the status codes.

-- name: scan_operations
-- Reads operations as summaries, newest first, after the row with the time ?1 and the ID ?2.
SELECT created_at, id, issuer, name, kind, iif(octet_length(details) <= ?7, details, ''), identity_provider, tenant, principal,
       0, status, marks, recover_at, iif(status = 50, settled_by, ''), iif(octet_length(result) <= ?8, result, NULL), reason
FROM pawl_operations INDEXED BY pawl_operations_listed
WHERE (created_at, id) < (?1, ?2)
  AND (?3 IS NULL OR kind IN (SELECT value FROM json_each(?3)))
  AND (?4 IS NULL OR tenant IN (SELECT value FROM json_each(?4)))
  AND (?5 IS NULL OR issuer IN (SELECT value FROM json_each(?5)))
ORDER BY created_at DESC, id DESC
LIMIT ?6

-- name: scan_unsettled
-- Reads unsettled operations as summaries, newest first, after the row with the time ?1 and the ID ?2.
SELECT created_at, id, issuer, name, kind, iif(octet_length(details) <= ?7, details, ''), identity_provider, tenant, principal,
       0, status, marks, recover_at, iif(status = 50, settled_by, ''), iif(octet_length(result) <= ?8, result, NULL), reason
FROM (SELECT * FROM pawl_operations
      WHERE rowid IN (SELECT rowid FROM pawl_operations INDEXED BY pawl_operations_due WHERE settled_at IS NULL)
      ORDER BY rowid DESC LIMIT -1) -- nearly the final order, so the sort rejects most rows at once
WHERE status < 50 AND (created_at, id) < (?1, ?2)
  AND (?3 IS NULL OR kind IN (SELECT value FROM json_each(?3)))
  AND (?4 IS NULL OR tenant IN (SELECT value FROM json_each(?4)))
  AND (?5 IS NULL OR issuer IN (SELECT value FROM json_each(?5)))
ORDER BY created_at DESC, id DESC
LIMIT ?6

-- name: scan_marked
-- Reads marked operations as summaries, newest first, after the row with the time ?1 and the ID ?2.
SELECT created_at, id, issuer, name, kind, iif(octet_length(details) <= ?7, details, ''), identity_provider, tenant, principal,
       0, status, marks, recover_at, iif(status = 50, settled_by, ''), iif(octet_length(result) <= ?8, result, NULL), reason
FROM pawl_operations INDEXED BY pawl_operations_marked
WHERE marks > 0 AND (created_at, id) < (?1, ?2)
  AND (?3 IS NULL OR kind IN (SELECT value FROM json_each(?3)))
  AND (?4 IS NULL OR tenant IN (SELECT value FROM json_each(?4)))
  AND (?5 IS NULL OR issuer IN (SELECT value FROM json_each(?5)))
ORDER BY created_at DESC, id DESC
LIMIT ?6

-- name: scan_grants
-- Reads grants as summaries, newest first, after the row with the time ?1 and the ID ?2.
SELECT issued_at, id, issuer, name, kind, iif(octet_length(details) <= ?7, details, ''), identity_provider, tenant, principal,
       EXISTS (SELECT 1 FROM pawl_operations AS o WHERE o.id = pawl_grants.id), 0, 0, NULL, '', substr(NULL, ?8), ''
FROM pawl_grants INDEXED BY pawl_grants_listed
WHERE (issued_at, id) < (?1, ?2)
  AND (?3 IS NULL OR kind IN (SELECT value FROM json_each(?3)))
  AND (?4 IS NULL OR tenant IN (SELECT value FROM json_each(?4)))
  AND (?5 IS NULL OR issuer IN (SELECT value FROM json_each(?5)))
ORDER BY issued_at DESC, id DESC
LIMIT ?6
