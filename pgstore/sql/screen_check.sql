-- Returns two values that change if a row is new [Q13]: a checksum of the requests from the time $1 until before $2, and the
-- transactions that wrote the rules of the kinds $3. The second one is empty unless each of the kinds has a rule.
SELECT (SELECT coalesce(bit_xor(uuid_hash_extended(r.id, 0)), 0)
          FROM pawl.requests AS r
         WHERE r.asked_at > '-infinity' AND r.asked_at >= $1::timestamptz AND r.asked_at < $2::timestamptz),
       coalesce((SELECT string_agg(k.xmin::text, ' ' ORDER BY k.kind)
                   FROM pawl.guarded_kinds AS k
                  WHERE k.kind = ANY ($3::text[])
                 HAVING count(*) = cardinality($3::text[])), '')
