-- Waits for other changes of the shared settings.
SELECT FROM pawl.meta AS m WHERE m.one FOR NO KEY UPDATE
