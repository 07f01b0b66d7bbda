-- The audit log: who erased an operation, released a kind, invalidated all grants, or changed the timings. Each
-- row is written in the same transaction as its change.
CREATE TABLE IF NOT EXISTS pawl.admin_log (
    at           timestamptz NOT NULL,
    id           uuid        NOT NULL,
    type         text        COLLATE "C" NOT NULL,
    actor        text        COLLATE "C" NOT NULL,
    operation_id uuid        NOT NULL,                           -- zeros unless an operation was erased or lost
    kind         text        COLLATE "C" NOT NULL,
    tenant_hash  text        COLLATE "C" NOT NULL,
    change       text        COLLATE "C" NOT NULL,
    PRIMARY KEY (at, id)
);
