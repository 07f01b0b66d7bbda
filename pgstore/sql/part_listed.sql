-- Selects one page of the operations o, newest first.
--
-- $1 statuses, or null  $2 kinds, or null  $3 tenants, or null  $4 issuers, or null  $5 stalled for, or zero
-- $6 and $7 time and ID of the last row of the previous page, or null  $8 maximum number of rows
(SELECT @session FROM pawl.meta AS m WHERE m.one)                        -- [A1, A11]
AND ($1::smallint[] IS NULL OR o.status = ANY ($1::smallint[]))
AND ($2::text[] IS NULL OR o.kind = ANY ($2::text[]))
AND ($3::text[] IS NULL OR o.tenant = ANY ($3::text[]))
AND ($4::text[] IS NULL OR o.issuer = ANY ($4::text[]))
AND ($5::interval <= '0' OR o.status IN (10, 20) AND o.recover_at <= statement_timestamp() - $5::interval)
AND (o.created_at, o.id) < (coalesce($6::timestamptz, 'infinity'), $7::uuid)
ORDER BY o.created_at DESC, o.id DESC
LIMIT $8::integer
