-- Summaries of rows, for searches and counts.
-- docs/internals/sql.md explains the column names, the status codes, and the @macros.

-- name: part_summary
-- The columns of a driver.Brief.
r.id, r.issuer, r.name, r.kind, CASE WHEN octet_length(r.details) <= $7::integer THEN r.details END,
r.identity_provider, r.tenant, r.principal

-- name: part_outcome_summary
-- The other columns of a driver.Brief, for an operation.
0, r.status, r.marks, r.recover_at, CASE r.status WHEN 50 THEN r.settled_by ELSE '' END,
CASE WHEN octet_length(r.result) <= $8::integer THEN r.result END, r.reason

-- name: part_scan_filter
-- $1 and $2 time and ID of the last row of the previous scan, or null  $3 kinds, or null  $4 tenants, or null
-- $5 issuers, or null  $6 maximum number of rows  $7 the longest details  $8 the longest result
(SELECT @session FROM pawl.meta AS m WHERE m.one)                        -- [A1, A11]
AND ($3::text[] IS NULL OR r.kind = ANY ($3::text[]))
AND ($4::text[] IS NULL OR r.tenant = ANY ($4::text[]))
AND ($5::text[] IS NULL OR r.issuer = ANY ($5::text[]))

-- name: scan_operations
-- Reads operations in short form, newest first. @scan_filter has the parameters.
SELECT r.created_at, @summary, @outcome_summary
  FROM pawl.operations AS r
 WHERE r.created_at > '-infinity' AND (r.created_at, r.id) < (coalesce($1::timestamptz, 'infinity'), $2::uuid) AND @scan_filter
 ORDER BY r.created_at DESC, r.id DESC
 LIMIT $6::integer

-- name: scan_unsettled
-- Reads unsettled operations in short form, newest first. @scan_filter has the parameters.
SELECT r.created_at, @summary, @outcome_summary
  FROM pawl.operations AS r
 WHERE r.status < 50 AND (r.created_at, r.id) < (coalesce($1::timestamptz, 'infinity'), $2::uuid) AND @scan_filter
 ORDER BY r.created_at DESC, r.id DESC
 LIMIT $6::integer

-- name: scan_marked
-- Reads marked operations in short form, newest first. @scan_filter has the parameters.
SELECT r.created_at, @summary, @outcome_summary
  FROM pawl.operations AS r
 WHERE r.marks > 0 AND (r.created_at, r.id) < (coalesce($1::timestamptz, 'infinity'), $2::uuid) AND @scan_filter
 ORDER BY r.created_at DESC, r.id DESC
 LIMIT $6::integer

-- name: scan_grants
-- Reads grants in short form, newest first. @scan_filter has the parameters.
SELECT r.issued_at, @summary, (SELECT 1 FROM pawl.operations AS o WHERE o.id = r.id), 0, 0, NULL::timestamptz, '',
       substring(''::bytea FOR $8::integer), ''
  FROM pawl.grants AS r
 WHERE r.issued_at > '-infinity' AND (r.issued_at, r.id) < (coalesce($1::timestamptz, 'infinity'), $2::uuid) AND @scan_filter
 ORDER BY r.issued_at DESC, r.id DESC
 LIMIT $6::integer
