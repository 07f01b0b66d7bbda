-- Creates the store, unless another instance did so.
--
-- $1 store ID  $2 realm  $3 secret  $4 token key  $5 replicated  $6 to $13 the shared settings
INSERT INTO pawl.meta (
       store_id, realm, secret, token_key, replicated,
       admission_bound, replication_wait_bound, clock_step_bound, admission_leeway, issue_skew, purge_margin,
       max_grant_lifetime, retain_operations, epoch_since, raised_at, lifetime_before)
VALUES ($1::uuid, $2::text, $3::bytea, $4::bytea, $5::boolean,
       $6::interval, $7::interval, $8::interval, $9::interval, $10::interval, $11::interval, $12::interval, $13::interval,
       statement_timestamp() + $10::interval,                            -- [A12]
       statement_timestamp(), $12::interval)
ON CONFLICT (one) DO NOTHING
