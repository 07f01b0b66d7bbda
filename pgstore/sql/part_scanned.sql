-- $1 and $2 time and ID of the last row of the previous scan, or null  $3 kinds, or null  $4 tenants, or null
-- $5 issuers, or null  $6 maximum number of rows  $7 the longest details
(SELECT @session FROM pawl.meta AS m WHERE m.one)                        -- [A1, A11]
AND ($3::text[] IS NULL OR r.kind = ANY ($3::text[]))
AND ($4::text[] IS NULL OR r.tenant = ANY ($4::text[]))
AND ($5::text[] IS NULL OR r.issuer = ANY ($5::text[]))
