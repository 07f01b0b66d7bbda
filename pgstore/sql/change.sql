-- Writes the new states of operations that this transaction has locked. Each parameter is an array with a value
-- for each of them.
UPDATE pawl.operations AS o
   SET status = n.status, result = n.result, reason = n.reason, settled_at = n.settled_at, settled_by = n.settled_by,
       fence = n.fence, owned_since = n.owned_since, lease_until = n.lease_until, recover_at = n.recover_at,
       takeovers = n.takeovers, standing = n.standing, permitted = n.permitted, marks = n.marks, entries = n.entries
  FROM (SELECT unnest($1::uuid[]) AS id, unnest($2::smallint[]) AS status, unnest($3::bytea[]) AS result, unnest($4::text[]) AS reason,
               unnest($5::timestamptz[]) AS settled_at, unnest($6::text[]) AS settled_by, unnest($7::bigint[]) AS fence,
               unnest($8::timestamptz[]) AS owned_since, unnest($9::timestamptz[]) AS lease_until,
               unnest($10::timestamptz[]) AS recover_at, unnest($11::bigint[]) AS takeovers, unnest($12::bigint[]) AS standing,
               unnest($13::bigint[]) AS permitted, unnest($14::smallint[]) AS marks, unnest($15::bigint[]) AS entries) AS n
 WHERE o.id = n.id AND o.id = ANY ($1::uuid[])
