-- Saves the outcomes of operations that are unchanged since their admission. For any other operation, it writes
-- nothing, and the caller falls back to Change and the logic in package rules.
UPDATE pawl.operations AS o
   SET status = n.status, result = n.result, reason = n.reason,
       lease_until = least(o.lease_until, statement_timestamp()),
       fence = o.fence + CASE WHEN n.status >= 50 THEN 1 ELSE 0 END,     -- [M2]
       settled_at = CASE WHEN n.status >= 50 THEN statement_timestamp() END,
       recover_at = CASE WHEN n.status < 50 THEN statement_timestamp() + n.pause END,
       permitted = CASE WHEN n.status < 50 THEN 0 ELSE o.permitted END
  FROM @rows(id uuid, fence bigint, owned_since timestamptz, status smallint, result bytea, reason text, pause interval)
 WHERE o.id = n.id AND @among(o.id)
   AND o.fence = n.fence AND o.owned_since = n.owned_since               -- [O1]
   AND o.status + 0 = 10                                                 -- [M3] "+ 0" stops the planner from scanning all unsettled rows
   AND o.standing <= 1                                                   -- [M3]
RETURNING o.id
