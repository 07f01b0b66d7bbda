-- The hashes that an action has in an operation, and in a request.
--
-- $1 tenants  $2 kinds  $3 details  $4 the details as JSON strings
SELECT r.number - 1, hashtextextended(r.details, @action), hashtextextended(r.in_record, @action)
  FROM unnest($1::text[], $2::text[], $3::text[], $4::text[]) WITH ORDINALITY AS r (tenant, kind, details, in_record, number)
