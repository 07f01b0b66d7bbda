-- When the operation was settled that is number ?3 after the time ?1, unless that is after ?2.
SELECT settled_at FROM pawl_operations WHERE settled_at > ?1 AND settled_at <= ?2 ORDER BY settled_at LIMIT 1 OFFSET ?3 - 1
