-- Like operations.sql, through the index of unsettled operations.
SELECT @operation
  FROM pawl.operations AS o
 WHERE o.status < 50 AND @listed
