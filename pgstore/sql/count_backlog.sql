-- Counts the approval requests that are about to expire, that have expired, and whose notification failed.
--
-- $1 the longest remaining time that counts as expiring  $2 the period in which expiries count
-- $3 how many of the newest requests to search for expiries  $4 how long a notification can be due and still
-- count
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
