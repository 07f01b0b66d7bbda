-- The hashes of the actions of up to $3 requests after the time $1 and the ID $2, and their parts of the checksum in screen_check.sql.
SELECT hashtextextended(@quoted, @action), r.id, r.asked_at, uuid_hash_extended(r.id, 0)
  FROM pawl.requests AS r
 WHERE r.asked_at > '-infinity' AND (r.asked_at, r.id) > (coalesce($1::timestamptz, '-infinity'), $2::uuid)
 ORDER BY r.asked_at, r.id
 LIMIT $3::integer
