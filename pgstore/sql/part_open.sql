-- True if the request r is still at its recorded stage: it hasn't expired, been invalidated, or got an
-- operation.
r.stage_until > statement_timestamp()
AND r.epoch = (SELECT m.epoch FROM pawl.meta AS m WHERE m.one AND @session) -- [A1, A11]
AND (SELECT o.id FROM pawl.operations AS o WHERE o.id = r.id) IS NULL
