-- Counts the requests that are expiring, that have expired, and whose notice failed.
--
-- $1 the longest time of expiring  $2 the period of expiries  $3 how many requests are searched for them
-- $4 for how long a notice can be due and still count
WITH newest AS MATERIALIZED (
    SELECT r.id, r.answer_by FROM pawl.requests AS r
     WHERE r.asked_at > '-infinity'
     ORDER BY r.asked_at DESC, r.id DESC
     LIMIT $3::integer
), unused AS MATERIALIZED (
    SELECT coalesce((SELECT g.expires_at FROM pawl.grants AS g WHERE g.id = r.id), r.answer_by) AS deadline
      FROM newest AS r
     WHERE (SELECT o.id FROM pawl.operations AS o WHERE o.id = r.id) IS NULL
)
SELECT (SELECT count(*) FROM pawl.requests AS r
         WHERE r.stage = 1 AND r.kind <> ''
           AND r.answer_by - statement_timestamp() <= least((r.answer_by - r.asked_at) / 4, $1::interval)
           AND @open
       ),
       (SELECT count(*) FROM unused AS u
         WHERE u.deadline <= statement_timestamp() AND u.deadline > statement_timestamp() - $2::interval),
       (SELECT count(*) FROM pawl.requests AS r
         WHERE r.notice_at > statement_timestamp() - $4::interval AND r.notice_failed)
