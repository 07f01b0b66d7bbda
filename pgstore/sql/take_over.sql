-- Locks operations that are due for recovery, the longest due first, and skips those that another transaction
-- has locked [O2]. The time is read after any wait [O4].
--
-- $1 kinds, or null  $2 tenants, or null  $3 issuers, or null  $4 maximum number of rows
WITH locked AS MATERIALIZED (
    SELECT * FROM pawl.operations AS o
     WHERE (SELECT @session FROM pawl.meta AS m WHERE m.one)             -- [A1, A3, A11]
       AND o.status < 50 AND o.status IN (10, 20)
       AND o.recover_at <= statement_timestamp()
       AND ($1::text[] IS NULL OR o.kind = ANY ($1::text[]))
       AND ($2::text[] IS NULL OR o.tenant = ANY ($2::text[]))
       AND ($3::text[] IS NULL OR o.issuer = ANY ($3::text[]))
     ORDER BY o.recover_at
     LIMIT $4::integer
       FOR UPDATE SKIP LOCKED
)
SELECT clock_timestamp(), @operation FROM locked AS o ORDER BY o.recover_at
