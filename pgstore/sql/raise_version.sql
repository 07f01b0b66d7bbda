-- Raises the schema version, which locks out the instances that don't support a rule. Version 0.1 reads version
-- only at startup, but checks revision in each statement. Later versions check the difference of the two, which
-- this statement keeps constant.
--
-- $1 the version that the rule needs
UPDATE pawl.meta AS m
   SET version = greatest(m.version, $1::integer), revision = m.revision + greatest(0, $1::integer - m.version)
 WHERE m.one AND @session                                                -- [A1, A3, A11]
RETURNING m.version
