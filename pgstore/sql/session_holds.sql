-- Returns a row if the condition that every statement checks still holds.
SELECT FROM pawl.meta AS m WHERE m.one AND @session                      -- [A1, A11]
