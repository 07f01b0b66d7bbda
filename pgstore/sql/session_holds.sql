-- Returns a row if the session condition still holds.
SELECT FROM pawl.meta AS m WHERE m.one AND @session                      -- [A1, A11]
