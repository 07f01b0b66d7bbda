-- Adds entries to the logs of operations that this transaction has locked. Each parameter is an array with a
-- value for each entry.
INSERT INTO pawl.entries (operation_id, number, at, type, fence, source, outcome, effect, reason)
SELECT unnest($1::uuid[]), unnest($2::bigint[]), unnest($3::timestamptz[]), unnest($4::text[]), unnest($5::bigint[]),
       unnest($6::text[]), unnest($7::text[]), unnest($8::text[]), unnest($9::text[])
