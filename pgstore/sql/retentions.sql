SELECT r.kind, (extract(epoch FROM r.retention) * 1000000)::bigint
  FROM pawl.retentions AS r
 WHERE (SELECT @session FROM pawl.meta AS m WHERE m.one)                 -- [A1, A11]
