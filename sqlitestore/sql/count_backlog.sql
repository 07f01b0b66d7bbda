-- Counts the requests that are about to expire, that expired, and whose notification failed, at time ?1 in epoch ?2.
-- A request is about to expire in the last quarter of its waiting time, but for at most ?3. Expiries count if they
-- are in the last period ?4 and among the newest ?5 requests. A failed notification counts if it is due after ?6.
SELECT (
    SELECT count(*)
    FROM pawl_requests AS r INDEXED BY pawl_requests_open
    WHERE stage > 0 AND stage = 1 AND stage_until > ?1 AND stage_until - ?1 <= min((stage_until - asked_at) / 4, ?3)
      AND epoch = ?2 AND NOT EXISTS (SELECT 1 FROM pawl_operations AS o WHERE o.id = r.id)
), (
    SELECT count(*)
    FROM (SELECT id AS request, answer_by FROM pawl_requests WHERE asked_at > 0 ORDER BY asked_at DESC, id DESC LIMIT ?5)
    WHERE NOT EXISTS (SELECT 1 FROM pawl_operations AS o WHERE o.id = request)
      AND coalesce((SELECT g.expires_at FROM pawl_grants AS g WHERE g.id = request), answer_by) BETWEEN ?1 - ?4 + 1 AND ?1
), (
    SELECT count(*) FROM pawl_requests WHERE notice_at > ?6 AND notice_failed
)
