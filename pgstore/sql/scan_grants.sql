-- Reads grants in short form, newest first. part_scanned.sql has the parameters.
SELECT r.issued_at, @summary, (SELECT 1 FROM pawl.operations AS o WHERE o.id = r.id), 0, 0, NULL::timestamptz
  FROM pawl.grants AS r
 WHERE r.issued_at > '-infinity' AND (r.issued_at, r.id) < (coalesce($1::timestamptz, 'infinity'), $2::uuid) AND @scanned
 ORDER BY r.issued_at DESC, r.id DESC
 LIMIT $6::integer
