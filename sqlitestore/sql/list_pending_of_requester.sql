-- Lists one requester's requests of kind ?7 that are pending at time ?1 in epoch ?2, except request ?3. If there are
-- fewer than ?8, no rule can have reached its limit, so it reads no records.
WITH others AS MATERIALIZED (
    SELECT rowid AS number
    FROM pawl_requests AS r INDEXED BY pawl_requests_asker
    WHERE stage = 1 AND stage_until > ?1 AND epoch = ?2
      AND id <> ?3 AND identity_provider = ?4 AND tenant = ?5 AND principal = ?6 AND kind = ?7
      AND NOT EXISTS (SELECT 1 FROM pawl_operations AS o WHERE o.id = r.id))
SELECT record FROM pawl_requests WHERE rowid IN (SELECT number FROM others) AND (SELECT count(*) FROM others) >= ?8
