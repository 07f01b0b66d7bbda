-- Like request_notifications.sql for failed notifications, through the index requests_failed. It uses num_nulls,
-- because IS NOT NULL would also let the planner choose the index requests_notice.
--
-- $1 maximum number of rows
WITH page AS MATERIALIZED (
    SELECT * FROM pawl.requests AS r WHERE r.notice_failed AND num_nulls(r.notice_at) = 0 ORDER BY r.notice_at LIMIT $1::integer
)
@page ORDER BY r.notice_at
