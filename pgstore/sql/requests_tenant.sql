-- Like requests_principal.sql, for tenants.
WITH page AS MATERIALIZED (
    SELECT r.*
      FROM (SELECT DISTINCT unnest($2::text[]) AS tenant) AS wanted,
           LATERAL (SELECT * FROM pawl.requests AS r WHERE r.answer_by > '-infinity' AND r.tenant = wanted.tenant AND @filter) AS r
     ORDER BY r.asked_at DESC, r.id DESC
     LIMIT $6::integer
)
@page ORDER BY r.asked_at DESC, r.id DESC
