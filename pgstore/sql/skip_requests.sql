-- Returns the timestamp at which a scan of requests stops. Among the requests from time $1 until before time
-- $2, it skips the $3 newest, and returns the time of the next one, or null.
SELECT (SELECT r.asked_at
          FROM pawl.requests AS r
         WHERE r.asked_at > '-infinity'
           AND r.asked_at >= coalesce($1::timestamptz, '-infinity') AND r.asked_at < coalesce($2::timestamptz, 'infinity')
         ORDER BY r.asked_at DESC
         LIMIT 1 OFFSET $3::integer)
  FROM pawl.meta AS m
 WHERE m.one AND @session                                                -- [A1, A11]
