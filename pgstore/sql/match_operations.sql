-- Finds operations by their intents. part_matching.sql has the parameters.
SELECT r.created_at, r.id, r.issuer, r.tenant, r.kind, array_position($3::text[], r.details) - 1,
       r.status, r.settled_at, r.settled_by
  FROM pawl.operations AS r
 WHERE r.created_at > '-infinity'
   AND r.created_at >= coalesce($4::timestamptz, '-infinity') AND r.created_at < coalesce($5::timestamptz, 'infinity')
   AND @matching AND r.details = ANY ($3::text[])
