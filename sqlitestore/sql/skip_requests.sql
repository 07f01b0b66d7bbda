-- The time of the request that follows the ?3 newest ones from the time ?1 until before ?2.
SELECT asked_at FROM pawl_requests INDEXED BY pawl_requests_listed
WHERE asked_at >= ?1 AND asked_at < ?2
ORDER BY asked_at DESC
LIMIT 1 OFFSET ?3
