-- Waits for other changes of what all instances agree on.
SELECT FROM pawl.meta AS m WHERE m.one FOR NO KEY UPDATE
