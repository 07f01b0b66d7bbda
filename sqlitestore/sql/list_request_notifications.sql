-- Lists the requests whose notification is due between ?4 and ?1, earliest first. If ?2 is true, only failed ones.
SELECT notice_at, id FROM pawl_requests WHERE notice_at >= ?4 AND notice_at <= ?1 AND notice_failed >= ?2 ORDER BY notice_at LIMIT ?3
