-- Determines whether another session is building or dropping an index of the store. Autovacuum takes the same
-- table lock, but is ignored: it has no role, and yields the lock automatically.
SELECT EXISTS (
       SELECT FROM pg_locks AS l JOIN pg_stat_activity AS a ON a.pid = l.pid
        WHERE l.mode = 'ShareUpdateExclusiveLock' AND l.granted AND a.usesysid IS NOT NULL AND a.datname = current_database()
          AND l.relation IN (to_regclass('pawl.operations'), to_regclass('pawl.requests')))
