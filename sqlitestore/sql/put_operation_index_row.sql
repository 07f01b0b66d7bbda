-- Replaces the row of an earlier operation with the same ID, which an older version can have purged [Q13].
REPLACE INTO pawl_operation_index VALUES (?1, ?2)
