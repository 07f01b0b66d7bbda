-- Sets the retention of a kind. After a shorter one, the purge looks again at the operations that it has put off.
--
-- $1 kind  $2 retention  $3 whether it was longer
WITH again AS (
    UPDATE pawl.expiring SET due_at = statement_timestamp()
     WHERE $3::boolean AND due_at > '-infinity' AND due_at > statement_timestamp()
)
INSERT INTO pawl.retentions (kind, retention) VALUES ($1::text, $2::interval)
    ON CONFLICT (kind) DO UPDATE SET retention = excluded.retention
