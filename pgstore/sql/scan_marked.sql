-- Reads marked operations in short form, newest first. part_scanned.sql has the parameters.
SELECT r.created_at, @summary, 0, r.status, r.marks, r.recover_at
  FROM pawl.operations AS r
 WHERE r.marks > 0 AND (r.created_at, r.id) < (coalesce($1::timestamptz, 'infinity'), $2::uuid) AND @scanned
 ORDER BY r.created_at DESC, r.id DESC
 LIMIT $6::integer
