-- The kinds whose operations under idempotency keys are deleted before retain_operations [P6].
CREATE TABLE IF NOT EXISTS pawl.retentions (
    kind      text        COLLATE "C" PRIMARY KEY,
    retention interval    NOT NULL,
    swept_to  timestamptz NOT NULL DEFAULT 'epoch'               -- cursor: the purge has read all operations up to here
);

-- The operations that the purge has read but not yet deleted, and when it checks each again. There are usually few.
CREATE TABLE IF NOT EXISTS pawl.expiring (
    operation_id uuid        PRIMARY KEY,
    due_at       timestamptz NOT NULL
);
CREATE INDEX IF NOT EXISTS expiring_due ON pawl.expiring (due_at) WHERE due_at > '-infinity';
