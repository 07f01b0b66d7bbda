-- The statuses of the operations with the IDs $1.
SELECT o.id, o.status
  FROM pawl.operations AS o
 WHERE o.id = ANY ($1::uuid[])
   AND (SELECT @session FROM pawl.meta AS m WHERE m.one)                 -- [A1, A11]
