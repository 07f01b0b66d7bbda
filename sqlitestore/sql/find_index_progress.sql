SELECT indexed_until, indexed_id, failed_from, swept_id FROM pawl_request_index_progress WHERE one = 1 AND epoch = ?1
