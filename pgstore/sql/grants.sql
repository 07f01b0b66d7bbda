-- Lists grants with their operations, newest first.
--
-- $1 kinds, or null  $2 tenants, or null  $3 and $4 time and ID of the last row of the previous page, or null
-- $5 maximum number of rows
SELECT g.id, statement_timestamp(), m.epoch, m.epoch_since, @records
  FROM pawl.grants AS g
  JOIN pawl.meta AS m ON m.one AND @session                              -- [A1, A11]
  LEFT JOIN LATERAL (SELECT * FROM pawl.operations AS o WHERE o.id = g.id LIMIT 1) AS o ON true
 WHERE ($1::text[] IS NULL OR g.kind = ANY ($1::text[]))
   AND ($2::text[] IS NULL OR g.tenant = ANY ($2::text[]))
   AND g.issued_at > '-infinity' AND (g.issued_at, g.id) < (coalesce($3::timestamptz, 'infinity'), $4::uuid)
 ORDER BY g.issued_at DESC, g.id DESC
 LIMIT $5::integer
