INSERT INTO pawl_retentions (kind, retention, swept_to) VALUES (?1, ?2, 0)
ON CONFLICT (kind) DO UPDATE SET retention = excluded.retention
