CREATE TABLE IF NOT EXISTS refunds (
    id         TEXT PRIMARY KEY, -- the form's ID, and Pawl's idempotency key
    order_id   TEXT NOT NULL,
    cents      BIGINT NOT NULL,
    status     TEXT NOT NULL,    -- new, pending, succeeded, or failed; after a restore, also flagged
    created_at BIGINT NOT NULL,  -- in Unix seconds
    check_at   BIGINT NOT NULL   -- when the loop reads the row next
);
CREATE INDEX IF NOT EXISTS due_refunds ON refunds (check_at) WHERE status != 'succeeded';

CREATE TABLE IF NOT EXISTS refunded_totals (order_id TEXT PRIMARY KEY, cents BIGINT NOT NULL);
