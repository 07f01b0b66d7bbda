-- As match_operations.sql, for the unsettled operations of any time.
SELECT r.created_at, r.id, r.issuer, r.tenant, r.kind, array_position($3::text[], r.details) - 1,
       r.status, r.settled_at, r.settled_by
  FROM pawl.operations AS r
 WHERE r.status < 50 AND @matching AND r.details = ANY ($3::text[])
