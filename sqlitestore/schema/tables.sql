-- All names start with pawl_, because the application's own tables can share the file. Text is compared byte by
-- byte [A5]. Times are microseconds since 1970 on the store's clock, and NULL is the zero time.

CREATE TABLE IF NOT EXISTS pawl_meta (
    one         INTEGER PRIMARY KEY CHECK (one = 1),
    realm       TEXT    NOT NULL, -- written once [A2]
    secret      BLOB    NOT NULL, -- written once [A2]
    token_key   BLOB    NOT NULL, -- [O1]
    created_at  INTEGER NOT NULL,
    clock       INTEGER NOT NULL, -- when the store last kept its time; its clock never shows less [P1]
    epoch       INTEGER NOT NULL, -- [A12]
    epoch_since INTEGER NOT NULL, -- [A12]
    timings     TEXT    NOT NULL  -- what all instances agreed on, as JSON
) STRICT;

-- A row records one action, or one revoked grant. The primary key is the only unique constraint, so a
-- second use can't violate any other [A2, A7]. The columns up to call_by never change, except
-- that an erasure empties some, and a hold or a cancellation can move call_by.
CREATE TABLE IF NOT EXISTS pawl_operations (
    id                BLOB    NOT NULL PRIMARY KEY CHECK (length(id) = 16),
    issuer            TEXT    NOT NULL,
    namespace         TEXT    NOT NULL,
    name              TEXT    NOT NULL,
    kind              TEXT    NOT NULL,
    details           TEXT    NOT NULL,
    identity_provider TEXT    NOT NULL,
    tenant            TEXT    NOT NULL,
    principal         TEXT    NOT NULL,
    scopes            TEXT    NOT NULL, -- one a line
    generation        TEXT    NOT NULL,
    created_at        INTEGER NOT NULL,
    grant_expiry      INTEGER,
    call_by           INTEGER,
    status            INTEGER NOT NULL,
    result            BLOB,
    reason            TEXT    NOT NULL,
    settled_at        INTEGER,
    settled_by        TEXT    NOT NULL,
    fence             INTEGER NOT NULL,
    owned_since       INTEGER,
    lease_until       INTEGER,
    recover_at        INTEGER,
    takeovers         INTEGER NOT NULL,
    standing          INTEGER NOT NULL,
    permitted         INTEGER NOT NULL,
    marks             INTEGER NOT NULL,
    entries           INTEGER NOT NULL,
    erased            BLOB
) STRICT;
CREATE INDEX IF NOT EXISTS pawl_operations_listed ON pawl_operations (created_at);
-- First the few unsettled rows, by the time of their recovery, and then the settled ones, by age.
CREATE INDEX IF NOT EXISTS pawl_operations_due ON pawl_operations (settled_at, recover_at);
CREATE INDEX IF NOT EXISTS pawl_operations_marked ON pawl_operations (marks) WHERE marks > 0; -- very few

CREATE TABLE IF NOT EXISTS pawl_entries (
    operation_id BLOB    NOT NULL,
    number       INTEGER NOT NULL,
    at           INTEGER,
    type         TEXT    NOT NULL,
    fence        INTEGER NOT NULL,
    source       TEXT    NOT NULL,
    outcome      TEXT    NOT NULL,
    effect       TEXT    NOT NULL,
    reason       TEXT    NOT NULL,
    PRIMARY KEY (operation_id, number)
) STRICT, WITHOUT ROWID;

CREATE TABLE IF NOT EXISTS pawl_grants (
    id                BLOB    NOT NULL PRIMARY KEY CHECK (length(id) = 16),
    issuer            TEXT    NOT NULL,
    namespace         TEXT    NOT NULL,
    name              TEXT    NOT NULL,
    approved_by       TEXT    NOT NULL,
    identity_provider TEXT    NOT NULL,
    tenant            TEXT    NOT NULL,
    principal         TEXT    NOT NULL,
    kind              TEXT    NOT NULL,
    details           TEXT    NOT NULL,
    issued_at         INTEGER NOT NULL,
    expires_at        INTEGER NOT NULL,
    epoch             INTEGER NOT NULL
) STRICT;
CREATE INDEX IF NOT EXISTS pawl_grants_listed ON pawl_grants (issued_at);
CREATE INDEX IF NOT EXISTS pawl_grants_due ON pawl_grants (expires_at);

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

-- The quota slots that auto-approvals have consumed. Each attempt to take a slot deletes that quota's expired slots.
CREATE TABLE IF NOT EXISTS pawl_places (
    count_id   BLOB    NOT NULL CHECK (length(count_id) = 32),
    request_id BLOB    NOT NULL CHECK (length(request_id) = 16),
    taken_at   INTEGER NOT NULL
) STRICT;
CREATE INDEX IF NOT EXISTS pawl_places_taken ON pawl_places (count_id, taken_at);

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

-- The kinds whose operations with idempotency keys are purged earlier than RetainOperations [P6].
CREATE TABLE IF NOT EXISTS pawl_retentions (
    kind      TEXT    NOT NULL PRIMARY KEY,
    retention INTEGER NOT NULL, -- in microseconds
    swept_to  INTEGER NOT NULL  -- the purge is done with the operations that were settled until then
) STRICT, WITHOUT ROWID;
