-- Updates the timestamps of a revocation that was just inserted. The insert may have waited for another
-- transaction, and its timestamps are from before that wait. The retention period must start at the write [R3].
--
-- $1 ID
UPDATE pawl.operations AS o
   SET created_at = c.now, settled_at = c.now
  FROM (SELECT clock_timestamp() AS now) AS c
 WHERE o.id = $1::uuid
