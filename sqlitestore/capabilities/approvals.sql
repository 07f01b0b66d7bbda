-- The kinds that run only under the grant of an approval request [Q5].
CREATE TABLE IF NOT EXISTS pawl_guarded_kinds (
    kind TEXT NOT NULL PRIMARY KEY
) STRICT, WITHOUT ROWID;

-- Approval requests. record is the whole request with its decisions, as JSON. The other columns are for queries.
CREATE TABLE IF NOT EXISTS pawl_requests (
    id                BLOB    NOT NULL PRIMARY KEY CHECK (length(id) = 16),
    kind              TEXT    NOT NULL,
    identity_provider TEXT    NOT NULL,
    tenant            TEXT    NOT NULL,
    principal         TEXT    NOT NULL,
    asked_at          INTEGER NOT NULL,
    answer_by         INTEGER NOT NULL,
    epoch             INTEGER NOT NULL,
    stage             INTEGER NOT NULL, -- at the last write; a purge sets it to 0 after it has ended
    stage_until       INTEGER,
    notice_at         INTEGER,
    notice_failed     INTEGER NOT NULL,
    record            TEXT    NOT NULL
) STRICT;
CREATE INDEX IF NOT EXISTS pawl_requests_listed ON pawl_requests (asked_at, id);
CREATE INDEX IF NOT EXISTS pawl_requests_open ON pawl_requests (stage, asked_at, id, stage_until) WHERE stage > 0;
CREATE INDEX IF NOT EXISTS pawl_requests_asker ON pawl_requests (principal, tenant) WHERE stage = 1;
CREATE INDEX IF NOT EXISTS pawl_requests_notice ON pawl_requests (notice_at) WHERE notice_at IS NOT NULL;
