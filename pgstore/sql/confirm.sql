-- Commits as an admission does. The row lock is written to the WAL, so the commit waits for the disk and for
-- any standby. An UPDATE would leave a dead row version, and while any long transaction is open, every
-- admission would have to read past it.
SELECT m.one FROM pawl.meta AS m
 WHERE m.one AND @session                                                -- [A1, A3, A11]
   FOR KEY SHARE
