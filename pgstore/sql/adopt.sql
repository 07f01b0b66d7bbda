-- Replaces the shared settings. A longer maximum lifetime applies only to grants that are issued from now on.
-- An earlier grant may have been revoked, and its row purged because the old maximum implied that it had
-- expired [P1].
--
-- $1 replicated  $2 to $9 the shared timings  $10 other issuers' grants from before this time are rejected
UPDATE pawl.meta AS m
   SET revision = m.revision + 1, replicated = $1::boolean, admission_bound = $2::interval, replication_wait_bound = $3::interval,
       clock_step_bound = $4::interval, admission_leeway = $5::interval, issue_skew = $6::interval, purge_margin = $7::interval,
       max_grant_lifetime = $8::interval, retain_operations = $9::interval,
       epoch_since = $10::timestamptz,                                   -- [P5]
       raised_at = CASE WHEN $8::interval > m.max_grant_lifetime THEN statement_timestamp() ELSE m.raised_at END,
       lifetime_before = CASE WHEN $8::interval > m.max_grant_lifetime THEN least(m.lifetime_before, m.max_grant_lifetime)
                              ELSE m.lifetime_before END
 WHERE m.one
