-- Finds requests by their intents. part_matching.sql has the parameters; here, the details are JSON strings.
SELECT r.asked_at, r.id, r.record::json #>> '{Use,Issuer}', r.tenant, r.kind, array_position($3::text[], @quoted) - 1,
       o.status, o.settled_at, o.settled_by
  FROM pawl.requests AS r
  LEFT JOIN LATERAL (SELECT * FROM pawl.operations AS o WHERE o.id = r.id LIMIT 1) AS o ON true
 WHERE r.asked_at > '-infinity'
   AND r.asked_at >= coalesce($4::timestamptz, '-infinity') AND r.asked_at < coalesce($5::timestamptz, 'infinity')
   AND @matching AND @quoted = ANY ($3::text[])
