-- The kinds whose operations with idempotency keys are purged earlier than RetainOperations [P6].
CREATE TABLE IF NOT EXISTS pawl_retentions (
    kind      TEXT    NOT NULL PRIMARY KEY,
    retention INTEGER NOT NULL, -- in microseconds
    swept_to  INTEGER NOT NULL  -- the purge is done with the operations that were settled until then
) STRICT, WITHOUT ROWID;
