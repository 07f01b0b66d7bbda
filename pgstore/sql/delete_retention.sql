DELETE FROM pawl.retentions WHERE kind = $1::text
