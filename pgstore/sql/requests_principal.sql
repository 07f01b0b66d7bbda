-- Like requests.sql, through the index requests_principal. It reads at most one page for each principal.
WITH page AS MATERIALIZED (
    SELECT r.*
      FROM (SELECT DISTINCT unnest($3::text[]) AS principal) AS wanted,
           LATERAL (SELECT * FROM pawl.requests AS r WHERE r.answer_by > '-infinity' AND r.principal = wanted.principal AND @filter) AS r
     ORDER BY r.asked_at DESC, r.id DESC
     LIMIT $6::integer
)
@page ORDER BY r.asked_at DESC, r.id DESC
