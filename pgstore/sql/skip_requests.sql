-- The time of the request that follows the $3 newest ones from the time $1 until before $2, or null.
SELECT (SELECT r.asked_at
          FROM pawl.requests AS r
         WHERE r.asked_at > '-infinity'
           AND r.asked_at >= coalesce($1::timestamptz, '-infinity') AND r.asked_at < coalesce($2::timestamptz, 'infinity')
         ORDER BY r.asked_at DESC
         LIMIT 1 OFFSET $3::integer)
  FROM pawl.meta AS m
 WHERE m.one AND @session                                                -- [A1, A11]
