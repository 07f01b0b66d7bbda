-- The hashes of the actions of up to $3 requests after the time $1 and the ID $2.
SELECT hashtextextended(@quoted, @action), r.id, r.asked_at
  FROM pawl.requests AS r
 WHERE r.asked_at > '-infinity' AND (r.asked_at, r.id) > (coalesce($1::timestamptz, '-infinity'), $2::uuid)
 ORDER BY r.asked_at, r.id
 LIMIT $3::integer
