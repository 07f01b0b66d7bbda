-- Undelivered notifications, and delivered ones that would otherwise be created again. The row with the ID x'' is a
-- cursor: notifications have been created for all operations that were settled before its due_at.
CREATE TABLE IF NOT EXISTS pawl_notices (
    operation_id BLOB    NOT NULL,
    event        TEXT    NOT NULL,
    due_at       INTEGER,                     -- NULL: accepted
    attempts     INTEGER NOT NULL DEFAULT 0,
    problem      TEXT    NOT NULL DEFAULT '',
    PRIMARY KEY (operation_id, event)
) STRICT, WITHOUT ROWID;
CREATE INDEX IF NOT EXISTS pawl_notices_due ON pawl_notices (due_at) WHERE due_at IS NOT NULL;
