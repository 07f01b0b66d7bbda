-- All names start with pawl_, because the application's own tables can share the file. Text is compared byte by
-- byte [A5]. Times are microseconds since 1970 on the store's clock, and NULL is the zero time.

CREATE TABLE pawl_meta (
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
CREATE TABLE pawl_operations (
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
CREATE INDEX pawl_operations_listed ON pawl_operations (created_at);
-- First the few unsettled rows, by the time of their recovery, and then the settled ones, by age.
CREATE INDEX pawl_operations_due ON pawl_operations (settled_at, recover_at);
CREATE INDEX pawl_operations_marked ON pawl_operations (marks) WHERE marks > 0; -- very few

CREATE TABLE pawl_entries (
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

CREATE TABLE pawl_grants (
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
CREATE INDEX pawl_grants_listed ON pawl_grants (issued_at);
CREATE INDEX pawl_grants_due ON pawl_grants (expires_at);
