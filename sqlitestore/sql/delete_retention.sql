DELETE FROM pawl_retentions WHERE kind = ?1
