-- Like match_operations.sql, for the unsettled operations of any time.
SELECT @found_operation
  FROM pawl.operations AS r
 WHERE r.status < 50 AND @matching AND r.details = ANY ($3::text[])
