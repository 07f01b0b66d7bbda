-- Deletes up to ?2 entries that were written by the time ?1.
DELETE FROM pawl_admin_log WHERE (at, id) IN (SELECT at, id FROM pawl_admin_log WHERE at <= ?1 ORDER BY at LIMIT ?2)
