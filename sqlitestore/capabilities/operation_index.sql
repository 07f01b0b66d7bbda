-- An index of the operations whose kinds require approval, by a keyed hash of their action. Like pawl_request_index, it is a
-- table. A row counts only if its operation exists and has that action.
CREATE TABLE IF NOT EXISTS pawl_operation_index (
    id   BLOB    NOT NULL PRIMARY KEY,
    hash INTEGER NOT NULL
) STRICT, WITHOUT ROWID;
CREATE INDEX IF NOT EXISTS pawl_operation_index_hash ON pawl_operation_index (hash);

-- How far that index has caught up. The row counts only in its epoch, because a new epoch can set the store's clock back.
CREATE TABLE IF NOT EXISTS pawl_operation_index_progress (
    one           INTEGER PRIMARY KEY CHECK (one = 1),
    epoch         INTEGER NOT NULL,
    kinds         TEXT    NOT NULL, -- one on each line
    indexed_until INTEGER NOT NULL, -- the index has all operations of these kinds that were created before this time
    swept_id      BLOB    NOT NULL  -- where the search for the rows of deleted operations continues
) STRICT;
