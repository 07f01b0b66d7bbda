REPLACE INTO pawl_operation_index_progress VALUES (1, ?, ?, ?, ?)
