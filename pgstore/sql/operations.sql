-- Lists operations, newest first. part_listed.sql has the parameters.
SELECT @operation
  FROM pawl.operations AS o
 WHERE o.created_at > '-infinity' AND @listed
