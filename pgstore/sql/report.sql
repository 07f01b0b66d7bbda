-- Writes the outcomes of operations that are as their first owner left them. Where nothing is written, the rules in package
-- rules decide.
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
   AND o.status + 0 = 10                                                 -- [M3] without the +, the planner reads all unsettled ones
   AND o.standing <= 1                                                   -- [M3]
RETURNING o.id
