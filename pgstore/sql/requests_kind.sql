-- Like requests_principal.sql, for kinds.
WITH page AS MATERIALIZED (
    SELECT r.*
      FROM (SELECT DISTINCT unnest($1::text[]) AS kind) AS wanted,
           LATERAL (SELECT * FROM pawl.requests AS r WHERE r.answer_by > '-infinity' AND r.kind = wanted.kind AND @filter) AS r
     ORDER BY r.asked_at DESC, r.id DESC
     LIMIT $6::integer
)
@page ORDER BY r.asked_at DESC, r.id DESC
