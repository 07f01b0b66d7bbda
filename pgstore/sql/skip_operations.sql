-- Like skip_requests.sql, for operations.
SELECT (SELECT r.created_at
          FROM pawl.operations AS r
         WHERE r.created_at > '-infinity'
           AND r.created_at >= coalesce($1::timestamptz, '-infinity') AND r.created_at < coalesce($2::timestamptz, 'infinity')
         ORDER BY r.created_at DESC
         LIMIT 1 OFFSET $3::integer)
  FROM pawl.meta AS m
 WHERE m.one AND @session                                                -- [A1, A11]
