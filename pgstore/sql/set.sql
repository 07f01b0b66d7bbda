-- Applies settings for the transaction or the session, and returns their values as the server formats them. It
-- never weakens synchronous_commit = remote_apply.
--
-- $1 names  $2 values  $3 only for the transaction
SELECT pg_catalog.set_config(s.name,
           CASE WHEN pg_catalog.current_setting(s.name) OPERATOR(pg_catalog.=) 'remote_apply'
                 AND s.name OPERATOR(pg_catalog.=) 'synchronous_commit' THEN 'remote_apply' ELSE s.value END, $3::boolean)
  FROM ROWS FROM (pg_catalog.unnest($1::text[]), pg_catalog.unnest($2::text[])) WITH ORDINALITY AS s (name, value, n)
 ORDER BY s.n
