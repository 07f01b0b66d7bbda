-- The start of the oldest open transaction that can write to the store. A row gets its time within its transaction, so
-- each row with an earlier time is visible to the next statement, or never will be [Q13].
--
-- The server hides the transactions of other roles. If such a role can write to the store, an hour is assumed. That is far
-- longer than a write can take to become visible.
SELECT greatest(statement_timestamp() - interval '1 hour', least(statement_timestamp(), (
       SELECT min(CASE WHEN a.state <> 'disabled' THEN a.xact_start
                       WHEN (SELECT true FROM pg_roles AS r
                              WHERE pg_has_role(a.usesysid, r.oid, 'MEMBER')
                                AND (has_table_privilege(r.oid, 'pawl.requests', 'INSERT') OR has_table_privilege(r.oid, 'pawl.operations', 'INSERT'))
                              LIMIT 1) THEN '-infinity' END)
         FROM pg_stat_get_activity(NULL) AS a
        WHERE a.usesysid IS NOT NULL AND a.datid = (SELECT d.oid FROM pg_database AS d WHERE d.datname = current_database()))))
