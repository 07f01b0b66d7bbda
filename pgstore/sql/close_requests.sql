-- Removes up to $1 expired or started requests from the indexes of open requests. This only keeps lists fast.
UPDATE pawl.requests SET stage = 0
 WHERE id = ANY (ARRAY(
       SELECT r.id FROM pawl.requests AS r
        WHERE r.stage > 0 AND r.kind <> ''
          AND (r.stage_until <= statement_timestamp() OR r.stage = 2 AND (SELECT true FROM pawl.operations AS o WHERE o.id = r.id))
          AND (SELECT @session FROM pawl.meta AS m WHERE m.one)          -- [A1, A11]
        LIMIT $1::integer
          FOR UPDATE OF r SKIP LOCKED))
RETURNING id
