REPLACE INTO pawl_request_index_progress VALUES (1, ?, ?, ?, ?, ?)
