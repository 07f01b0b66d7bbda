SELECT kind, retention, swept_to FROM pawl_retentions
