-- Reads the current time, and a receiver's rate limit state. See put_rate_limit.sql.
--
-- $1 receiver
SELECT statement_timestamp(),
       coalesce((SELECT n.problem FROM pawl.notices AS n
                  WHERE n.operation_id = '00000000-0000-0000-0000-000000000000' AND n.event = 'pace ' || $1::text), '')
  FROM pawl.meta AS m WHERE m.one AND @session                           -- [A1, A11]
