-- Returns true only if it is certain that no synchronous standby is connected. Most roles can see the
-- replication connections, but not their states.
SELECT NOT EXISTS (SELECT FROM pg_stat_get_wal_senders() AS w WHERE coalesce(w.sync_state, 'sync') IN ('sync', 'quorum'))
