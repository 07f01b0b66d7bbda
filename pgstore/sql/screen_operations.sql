-- Reads the $2 newest operations from the time $1 on, and returns the hashes of the actions of the kinds $3. If it read as
-- many, it also returns the last one, and only that row has a time.
SELECT hashtextextended(r.details, @action), r.id, CASE WHEN r.number = $2::integer THEN r.created_at END
  FROM (SELECT o.id, o.created_at, o.tenant, o.kind, o.details,
               row_number() OVER (ORDER BY o.created_at DESC ROWS UNBOUNDED PRECEDING) AS number
          FROM pawl.operations AS o
         WHERE o.created_at > '-infinity' AND o.created_at >= coalesce($1::timestamptz, '-infinity')
         ORDER BY o.created_at DESC
         LIMIT $2::integer) AS r
 WHERE r.kind = ANY ($3::text[]) OR r.number = $2::integer
