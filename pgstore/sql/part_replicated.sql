-- After a canceled wait or a restart, a primary can show rows that no standby has. This row lock blocks no
-- other statement of the store, but is written to the WAL. The commit therefore waits until a standby has
-- everything that the statement read [A13].
(SELECT m.one FROM pawl.meta AS m WHERE m.one FOR KEY SHARE)
