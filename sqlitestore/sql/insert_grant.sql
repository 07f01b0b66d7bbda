-- Inserts a grant. If it already exists, the caller has verified that it is identical and from an earlier epoch, so
-- only its times and epoch are renewed [A12].
INSERT INTO pawl_grants VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)
ON CONFLICT (id) DO UPDATE
SET issued_at = excluded.issued_at, expires_at = excluded.expires_at, epoch = excluded.epoch
