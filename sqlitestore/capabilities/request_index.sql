-- An index of pawl_requests. It is a table, because older versions reject a file with another index on a table that they know.
-- A request has four rows, with keyed hashes of its action, its principal, its tenant, and its kind. A row counts only if its
-- request exists and has the same asked_at.
CREATE TABLE IF NOT EXISTS pawl_request_index (
    hash     INTEGER NOT NULL,
    asked_at INTEGER NOT NULL,
    id       BLOB    NOT NULL,
    PRIMARY KEY (hash, asked_at, id)
) STRICT, WITHOUT ROWID;
CREATE INDEX IF NOT EXISTS pawl_request_index_id ON pawl_request_index (id);

-- How far that index has caught up. The row counts only in its epoch, because a new epoch can set the store's clock back.
CREATE TABLE IF NOT EXISTS pawl_request_index_progress (
    one           INTEGER PRIMARY KEY CHECK (one = 1),
    epoch         INTEGER NOT NULL,
    indexed_until INTEGER NOT NULL, -- with indexed_id, the position up to which all requests are in the index
    indexed_id    BLOB    NOT NULL,
    failed_from   INTEGER NOT NULL, -- no request with an earlier notice_at has a failed notice
    swept_id      BLOB    NOT NULL  -- where the search for the rows of deleted requests continues
) STRICT;
