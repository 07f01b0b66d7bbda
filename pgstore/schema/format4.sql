-- Brings an existing store to format 4, if it has all its tables.
DO $$
BEGIN
IF NOT EXISTS (SELECT FROM pawl.meta WHERE version <= 4) OR to_regclass('pawl.notices') IS NULL THEN
    RETURN;
END IF;
-- Running instances compare the difference of the two columns, which this statement keeps.
UPDATE pawl.meta SET version = 4, revision = revision + 4 - version WHERE version < 4;

-- This row records that the statements below have run. The format can't, because version 1.11 sets it to 4 for a pause,
-- and to 3 for a resume. The row has no operation and is never due, so nothing sends or purges it.
INSERT INTO pawl.notices (operation_id, event) VALUES ('00000000-0000-0000-0000-000000000000', 'migrated to 4')
    ON CONFLICT DO NOTHING;
IF NOT FOUND THEN
    RETURN;
END IF;

-- In a row that version 0.3 or earlier wrote, a former owner without a permit can have failed the operation during
-- another owner's call. An assumed call, which counts as 1000 permits, keeps it from reporting that a new ID is safe.
UPDATE pawl.operations AS o SET standing = o.standing + 1000
  FROM pawl.entries AS e
 WHERE e.type = 'report' AND e.effect = 'applied' AND e.outcome = 'failed' AND o.id = e.operation_id
   AND o.status = 50 AND o.standing BETWEEN 1 AND 999 AND e.fence <> o.permitted AND e.fence < o.fence - 1;
END $$;
