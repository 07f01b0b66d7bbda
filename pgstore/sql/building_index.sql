-- Finds out whether another session is building or dropping an index of the store. Autovacuum takes the same lock on the table,
-- but has no role, and gives way by itself.
SELECT EXISTS (
       SELECT FROM pg_locks AS l JOIN pg_stat_activity AS a ON a.pid = l.pid
        WHERE l.mode = 'ShareUpdateExclusiveLock' AND l.granted AND a.usesysid IS NOT NULL AND a.datname = current_database()
          AND l.relation IN (to_regclass('pawl.operations'), to_regclass('pawl.requests')))
