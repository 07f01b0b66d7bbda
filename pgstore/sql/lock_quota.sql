-- Lets only one transaction at a time consume a slot of a quota [Q12]. It is a separate statement, so that the
-- next one reads the slots and the time after any wait.
--
-- $1 quota ID
SELECT pg_advisory_xact_lock(hashtextextended(encode($1::bytea, 'hex'), 5006417920))
