-- Reads the retention of the kind $1, or zero.
SELECT coalesce((SELECT r.retention FROM pawl.retentions AS r WHERE r.kind = $1::text), '0')
  FROM pawl.meta AS m
 WHERE m.one AND @session                                                -- [A1, A11]
