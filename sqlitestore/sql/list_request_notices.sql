-- Requests whose notice is due from the time ?4 until ?1, the next one first. If ?2 is true, only those whose notice failed.
SELECT notice_at, id FROM pawl_requests WHERE notice_at >= ?4 AND notice_at <= ?1 AND notice_failed >= ?2 ORDER BY notice_at LIMIT ?3
