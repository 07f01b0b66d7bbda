-- Sets a kind's retention period. If the period gets shorter, the postponed rows of the table expiring become
-- due, so that the purge evaluates them again.
--
-- $1 kind  $2 retention period  $3 whether the previous period was longer
WITH again AS (
    UPDATE pawl.expiring SET due_at = statement_timestamp()
     WHERE $3::boolean AND due_at > '-infinity' AND due_at > statement_timestamp()
)
INSERT INTO pawl.retentions (kind, retention) VALUES ($1::text, $2::interval)
    ON CONFLICT (kind) DO UPDATE SET retention = excluded.retention
