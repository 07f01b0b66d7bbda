-- Invalidates all grants that were issued so far [A12].
UPDATE pawl.meta AS m
   SET epoch = m.epoch + 1, epoch_since = clock_timestamp() + m.issue_skew
 WHERE m.one AND @session                                                -- [A1, A11]
RETURNING m.epoch, m.epoch_since
