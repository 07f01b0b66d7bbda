-- Counts the pending approval requests.
SELECT count(*), statement_timestamp(), coalesce(min(r.asked_at), statement_timestamp())
  FROM pawl.requests AS r
 WHERE r.stage = 1 AND r.kind <> '' AND @open
