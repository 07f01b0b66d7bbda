DELETE FROM pawl_request_index WHERE id = ?1
