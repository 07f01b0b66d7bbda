-- $1 tenants  $2 kinds  $3 details  $4 and $5 the start and the end of the period, or null
(SELECT @session FROM pawl.meta AS m WHERE m.one)                        -- [A1, A11]
AND r.tenant = ANY ($1::text[])
AND r.kind = ANY ($2::text[])
