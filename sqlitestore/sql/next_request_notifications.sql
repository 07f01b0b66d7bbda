-- Lists the next ?3 notifications about requests that are due from ?1 until before ?2, and whether each failed.
SELECT notice_at, notice_failed FROM pawl_requests WHERE notice_at >= ?1 AND notice_at < ?2 ORDER BY notice_at LIMIT ?3
