SELECT kinds, indexed_until, swept_id FROM pawl_operation_index_progress WHERE one = 1 AND epoch = ?1
