-- Reads the names of the settings that were set in this session, the names of those that any role can change,
-- and whether a login trigger exists. The server doesn't list custom settings, such as app.tenant.
SELECT ARRAY(SELECT name FROM pg_settings WHERE source = 'session' AND name !~ '^transaction_(isolation|read_only|deferrable)$'),
       ARRAY(SELECT name FROM pg_settings WHERE context = 'user' AND name !~ '^transaction_(isolation|read_only|deferrable)$'),
       EXISTS (SELECT FROM pg_event_trigger WHERE evtevent = 'login')
