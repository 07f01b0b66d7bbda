-- Reads the store's schema version, which is that of its newest enabled rule.
SELECT m.version FROM pawl.meta AS m WHERE m.one AND @session AND @replicated -- [A1, A11, A13]
