-- A key now runs once for all callers. This block changes nothing, and fails until each kind whose keys have several
-- callers has an answer [A20]. To answer, first run, for example: SET pawl_migration.keys_per_caller = 'notify,none'
DO $$
DECLARE
    answers text[] := string_to_array(coalesce(current_setting('pawl_migration.keys_per_caller', true), ''), ',');
    unlisted text;
BEGIN
IF EXISTS (SELECT FROM unnest(answers) AS kind WHERE kind !~ '^[a-z0-9._-]{1,64}$') THEN
    RAISE EXCEPTION 'pawl_migration.keys_per_caller must be a list of kinds, with commas and without spaces';
END IF;
IF EXISTS (SELECT FROM pg_attribute WHERE attrelid = 'pawl.operations'::regclass AND attname = 'claims') THEN
    RETURN;
END IF;
SELECT string_agg(format('%s (such as %L and %L)', kind, first, last), '; ') INTO unlisted
  FROM (SELECT DISTINCT ON (kind) kind, min(principal) AS first, max(principal) AS last
          FROM pawl.operations WHERE issuer = '' AND name <> '' AND kind <> 'http.request' AND kind <> ALL (answers)
         GROUP BY kind, tenant
        HAVING min(principal) <> max(principal) OR min(identity_provider) <> max(identity_provider)) AS k;
IF unlisted IS NOT NULL AND 'none' = ANY (answers) THEN
    RAISE WARNING 'these kinds now run a key once for all of their callers: %', unlisted;
ELSIF unlisted IS NOT NULL THEN
    RAISE EXCEPTION 'nothing was migrated, because these kinds have keys of several callers: %', unlisted
        USING HINT = 'pawl check lists the shared keys, which may have been paid twice. Then first run: '
                     'SET pawl_migration.keys_per_caller = ''none''. Only if each caller must run a kind''s action separately, '
                     'as consumer groups do, list that kind before none.';
END IF;
END $$;
