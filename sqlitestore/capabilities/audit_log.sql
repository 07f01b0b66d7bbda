-- The audit log: who erased an operation, released a kind, invalidated all grants, or changed the timings. Each row
-- is written in the same transaction as its change.
CREATE TABLE IF NOT EXISTS pawl_admin_log (
    at           INTEGER NOT NULL,
    id           BLOB    NOT NULL CHECK (length(id) = 16),
    type         TEXT    NOT NULL,
    actor        TEXT    NOT NULL,
    operation_id BLOB    NOT NULL CHECK (length(operation_id) = 16), -- zeros unless an operation was erased
    kind         TEXT    NOT NULL,
    tenant_hash  TEXT    NOT NULL,
    change       TEXT    NOT NULL,
    PRIMARY KEY (at, id)
) STRICT, WITHOUT ROWID;
