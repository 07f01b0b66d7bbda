-- Reads a requester's other pending requests of one kind. If there are fewer than the limit, no rule can have
-- reached it, so the statement returns no records.
--
-- $1 ID  $2 identity provider  $3 tenant  $4 principal  $5 kind  $6 limit
SELECT w.record
  FROM (SELECT r.record, count(*) OVER () AS waiting
          FROM pawl.requests AS r
         WHERE r.stage = 1 AND r.principal <> '' AND @open
           AND r.id <> $1::uuid AND (r.identity_provider, r.tenant, r.principal, r.kind) = ($2::text, $3::text, $4::text, $5::text)
       ) AS w
 WHERE w.waiting >= $6::bigint
