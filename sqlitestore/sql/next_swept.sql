-- Returns the settlement time of the ?3-th operation settled after ?1, unless that is later than ?2.
SELECT settled_at FROM pawl_operations WHERE settled_at > ?1 AND settled_at <= ?2 ORDER BY settled_at LIMIT 1 OFFSET ?3 - 1
