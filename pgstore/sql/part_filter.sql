-- Selects one page of the requests r, newest first.
--
-- $1 kinds, or null  $2 tenants, or null  $3 principals, or null
-- $4 and $5 time and ID of the last row of the previous page, or null  $6 maximum number of rows
    ($1::text[] IS NULL OR r.kind = ANY ($1::text[]))
AND ($2::text[] IS NULL OR r.tenant = ANY ($2::text[]))
AND ($3::text[] IS NULL OR r.principal = ANY ($3::text[]))
AND (r.asked_at, r.id) < (coalesce($4::timestamptz, 'infinity'), $5::uuid)
ORDER BY r.asked_at DESC, r.id DESC
LIMIT $6::integer
