DELETE FROM pawl_operation_index WHERE id = ?1
