-- Lists the audit log, newest first.
--
-- $1 kinds, or null  $2 hashes of tenants, or null  $3 and $4 time and ID of the last row of the previous page, or null
-- $5 maximum number of rows
SELECT e.at, e.id, e.type, e.actor, e.operation_id, e.kind, e.tenant_hash, e.change
  FROM pawl.admin_log AS e
 WHERE (SELECT @session FROM pawl.meta AS m WHERE m.one)                 -- [A1, A11]
   AND ($1::text[] IS NULL OR e.kind = ANY ($1::text[]))
   AND ($2::text[] IS NULL OR e.tenant_hash = ANY ($2::text[]))
   AND (e.at, e.id) < (coalesce($3::timestamptz, 'infinity'), $4::uuid)
 ORDER BY e.at DESC, e.id DESC
 LIMIT $5::integer
