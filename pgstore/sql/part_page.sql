-- Reads the requests in the CTE page, with their operations and grants.
SELECT statement_timestamp(), m.epoch, m.epoch_since, @records, r.record
  FROM page AS r
  JOIN pawl.meta AS m ON m.one AND @session                              -- [A1, A11]
  LEFT JOIN LATERAL (SELECT * FROM pawl.operations AS o WHERE o.id = r.id LIMIT 1) AS o ON true
  LEFT JOIN LATERAL (SELECT * FROM pawl.grants AS g WHERE g.id = r.id LIMIT 1) AS g ON true
