-- Lists approval requests by the time of their next notification.
--
-- $1 true: those whose notification failed; false: those whose notification is due  $2 maximum number of rows
WITH page AS MATERIALIZED (
    SELECT * FROM pawl.requests AS r
     WHERE r.notice_at <= CASE WHEN $1::boolean THEN 'infinity' ELSE statement_timestamp() END AND r.notice_failed >= $1::boolean
     ORDER BY r.notice_at
     LIMIT $2::integer
)
@page ORDER BY r.notice_at
