-- As request_notices.sql for failed notices, through the index requests_failed. IS NOT NULL would also allow requests_notice.
--
-- $1 the greatest number of rows
WITH page AS MATERIALIZED (
    SELECT * FROM pawl.requests AS r WHERE r.notice_failed AND num_nulls(r.notice_at) = 0 ORDER BY r.notice_at LIMIT $1::integer
)
@page ORDER BY r.notice_at
