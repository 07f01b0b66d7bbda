-- The kinds whose operations under keys are deleted before retain_operations [P6].
CREATE TABLE IF NOT EXISTS pawl.retentions (
    kind      text        COLLATE "C" PRIMARY KEY,
    retention interval    NOT NULL,
    swept_to  timestamptz NOT NULL DEFAULT 'epoch'               -- the purge has seen the operations that were created until then
);

-- The operations that the purge has seen and not yet deleted, and when it looks at each again. Usually, there are few.
CREATE TABLE IF NOT EXISTS pawl.expiring (
    operation_id uuid        PRIMARY KEY,
    due_at       timestamptz NOT NULL
);
CREATE INDEX IF NOT EXISTS expiring_due ON pawl.expiring (due_at) WHERE due_at > '-infinity';
