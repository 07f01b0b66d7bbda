-- Finds operations by their intents. part_matching.sql has the parameters.
SELECT @found_operation
  FROM pawl.operations AS r
 WHERE r.created_at > '-infinity'
   AND r.created_at >= coalesce($4::timestamptz, '-infinity') AND r.created_at < coalesce($5::timestamptz, 'infinity')
   AND @matching AND r.details = ANY ($3::text[])
