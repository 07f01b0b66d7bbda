-- Declares keys per caller for the kinds in pawl_migration.keys_per_caller, as pawl migrate --keys-per-caller does.
DO $$
DECLARE
    answers text[] := string_to_array(coalesce(current_setting('pawl_migration.keys_per_caller', true), ''), ',');
    answer text;
BEGIN
FOREACH answer IN ARRAY answers LOOP
    CONTINUE WHEN answer IN ('none', 'http.request');
    IF NOT EXISTS (SELECT FROM pawl.meta) THEN
        RAISE EXCEPTION 'there is no store yet; leave out pawl_migration.keys_per_caller, and declare the kinds when you create it';
    END IF;
    UPDATE pawl.meta SET keys_per_caller = ARRAY(SELECT k FROM unnest(keys_per_caller || answer) AS k ORDER BY k COLLATE "C"),
                         keys_per_caller_undone = array_remove(keys_per_caller_undone, answer)
     WHERE answer <> ALL (keys_per_caller);
    CONTINUE WHEN NOT FOUND;
    INSERT INTO pawl.admin_log (at, id, type, actor, operation_id, kind, tenant_hash, change)
    VALUES (clock_timestamp(), gen_random_uuid(), 'change-timings', current_user,
            '00000000-0000-0000-0000-000000000000', answer, '', 'KeysPerCaller from false to true');
END LOOP;
END $$;
