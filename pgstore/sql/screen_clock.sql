-- The time and the epoch. The setting is for the next statements: a bitmap scan would visit the index entries of settled
-- operations again and again, until a vacuum removes them.
SELECT statement_timestamp(), m.epoch, set_config('enable_bitmapscan', 'off', true)
  FROM pawl.meta AS m
 WHERE m.one AND @session                                                -- [A1, A11]
