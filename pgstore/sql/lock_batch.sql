-- Like lock.sql, for a batch. The time in the last row is read after all waits for locks [O4].
--
-- $1 IDs
SELECT o.id, clock_timestamp(), @operation
  FROM (SELECT * FROM pawl.operations AS o
         WHERE o.id = ANY ($1::uuid[])
           AND (SELECT @batch_session FROM pawl.meta AS m WHERE m.one)           -- [A1, A3, A11]
         ORDER BY o.id
           FOR UPDATE) AS o
