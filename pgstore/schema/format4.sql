-- Brings an existing store to format 4, if it has all its tables.
DO $$
DECLARE
    is_first boolean;
BEGIN
IF NOT EXISTS (SELECT FROM pawl.meta WHERE version <= 4) OR to_regclass('pawl.notices') IS NULL THEN
    RETURN;
END IF;

-- This row records that the one-time steps have run. The format can't, because version 1.11 stored 4 for a pause,
-- and 3 for a resume. The row has no operation and is never due, so nothing sends or purges it.
INSERT INTO pawl.notices (operation_id, event) VALUES ('00000000-0000-0000-0000-000000000000', 'migrated to 4')
    ON CONFLICT DO NOTHING;
is_first := FOUND;

-- In a row that version 0.3 or earlier wrote, a former owner without a permit can have failed the operation during
-- another owner's call. An assumed call, which counts as 1000 permits, keeps it from reporting that a new ID is safe.
-- The array makes the statement read only the operations that have such an entry.
IF is_first THEN
    UPDATE pawl.operations AS o SET standing = o.standing + 1000
     WHERE o.id = ANY (ARRAY(SELECT e.operation_id FROM pawl.entries AS e
                              WHERE e.type = 'report' AND e.effect = 'applied' AND e.outcome = 'failed'))
       AND o.status + 0 = 50 AND o.standing BETWEEN 1 AND 999
       AND (SELECT true FROM pawl.entries AS e
             WHERE e.operation_id = o.id AND e.type = 'report' AND e.effect = 'applied' AND e.outcome = 'failed'
               AND e.fence <> o.permitted AND e.fence < o.fence - 1
             LIMIT 1);
END IF;

-- The table meta comes last, because a pause waits for the lock on its row. Running instances compare the difference of
-- the two columns, which this statement keeps.
UPDATE pawl.meta SET version = 4, revision = revision + 4 - version WHERE version < 4;

-- Raises the former default retention of 90 days to ten years, unless a user chose it [P7]. Running instances read this
-- column in each purge, so the revision stays. To keep 90 days, first run: SET pawl_migration.keeps_retention = true
UPDATE pawl.meta SET retain_operations = interval '87600 hours'
 WHERE is_first AND retain_operations = interval '2160 hours'
   AND current_setting('pawl_migration.keeps_retention', true) IS DISTINCT FROM 'true'
   AND NOT EXISTS (SELECT FROM pawl.admin_log WHERE type = 'change-timings' AND change ~ '(^|; )RetainOperations from ');
IF NOT FOUND THEN
    RETURN;
END IF;
-- Revocations and exports read this entry to learn what the shorter period may have purged.
INSERT INTO pawl.admin_log (at, id, type, actor, operation_id, kind, tenant_hash, change)
VALUES (clock_timestamp(), gen_random_uuid(), 'change-timings', coalesce(current_setting('pawl_migration.actor', true), current_user),
        '00000000-0000-0000-0000-000000000000', '', '', 'RetainOperations from 2160h0m0s to 87600h0m0s');
-- The middleware's keys store whole responses, so they keep the 90 days.
INSERT INTO pawl.retentions (kind, retention) VALUES ('http.request', interval '2160 hours') ON CONFLICT DO NOTHING;
RAISE WARNING 'the store now keeps operations for ten years instead of 90 days'
  USING HINT = 'To go back, stop all instances, and run pawl migrate --adopt-timings RetainOperations=2160h';
END $$;
