-- Selects the columns of a driver.Match for the requests r.
SELECT r.asked_at, r.id, r.record::json #>> '{Use,Issuer}', r.tenant, r.kind, array_position($3::text[], @quoted) - 1,
       o.status, o.settled_at, o.settled_by
  FROM pawl.requests AS r
  LEFT JOIN LATERAL (SELECT * FROM pawl.operations AS o WHERE o.id = r.id LIMIT 1) AS o ON true
