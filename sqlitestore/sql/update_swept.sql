UPDATE pawl_retentions SET swept_to = ?2 WHERE kind = ?1
