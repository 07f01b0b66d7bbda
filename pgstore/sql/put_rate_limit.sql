-- Stores a receiver's rate limit state, unless it has changed since it was read. The state is a row in the
-- table notices that has no operation and is never due, so no version of Pawl sends or purges it.
--
-- $1 receiver  $2 the state that was read  $3 the next state
INSERT INTO pawl.notices AS n (operation_id, event, problem)
SELECT '00000000-0000-0000-0000-000000000000', 'pace ' || $1::text, $3::text
  FROM pawl.meta AS m WHERE m.one AND @session                           -- [A1, A3, A11]
    ON CONFLICT (operation_id, event) DO UPDATE SET problem = $3::text WHERE n.problem = $2::text
RETURNING event
