-- The undelivered notifications, and delivered ones that the search would otherwise find again. In the row with the
-- ID 0, due_at is the search's cursor: all operations that were created before it already have a notification.
CREATE TABLE IF NOT EXISTS pawl.notices (
    operation_id uuid        NOT NULL,
    event        text        COLLATE "C" NOT NULL,
    due_at       timestamptz,                                    -- null: accepted
    attempts     integer     NOT NULL DEFAULT 0,
    problem      text        COLLATE "C" NOT NULL DEFAULT '',
    PRIMARY KEY (operation_id, event)
);
CREATE INDEX IF NOT EXISTS notices_due ON pawl.notices (due_at) WHERE due_at IS NOT NULL;
