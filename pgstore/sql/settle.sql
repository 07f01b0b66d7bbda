-- A cheaper form of report.sql for final outcomes, which are the common case.
UPDATE pawl.operations AS o
   SET status = n.status, result = n.result, reason = n.reason,
       lease_until = least(o.lease_until, statement_timestamp()),
       fence = o.fence + 1,                                              -- [M2]
       settled_at = statement_timestamp(), recover_at = NULL
  FROM @rows(id uuid, fence bigint, owned_since timestamptz, status smallint, result bytea, reason text)
 WHERE o.id = n.id AND @among(o.id)
   AND o.fence = n.fence AND o.owned_since = n.owned_since               -- [O1]
   AND o.status + 0 = 10                                                 -- [M3]
   AND o.standing <= 1                                                   -- [M3]
RETURNING o.id
