-- The hash of each combination of the tenants $1, the kinds $2, and the details $3, as the indexes in
-- indexes.go compute it.
ARRAY(SELECT d.hash # hashtextextended(t.tenant || ' ' || k.kind, 0)
        FROM (SELECT hashtextextended(unnest($3::text[]), 0) AS hash) AS d,
             unnest($1::text[]) AS t (tenant), unnest($2::text[]) AS k (kind))
