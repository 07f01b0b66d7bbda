-- Reads the store's identity and the shared settings.
SELECT m.version, m.store_id, m.realm, m.secret, m.token_key, m.revision, m.replicated,
       m.admission_bound, m.replication_wait_bound, m.clock_step_bound, m.admission_leeway, m.issue_skew, m.purge_margin,
       m.max_grant_lifetime, m.retain_operations, m.raised_at, m.lifetime_before,
       m.epoch, greatest(m.epoch_since, 'epoch'), statement_timestamp()    -- Go can't represent -infinity
  FROM pawl.meta AS m
 WHERE m.one
