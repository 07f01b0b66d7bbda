-- The earliest time at which the operation o can be deleted under its kind's retention period. For an unsettled
-- operation, it assumes that the operation settles now [P3].
greatest(CASE WHEN o.status >= 50 THEN o.settled_at ELSE statement_timestamp() END
             + (SELECT r.retention FROM pawl.retentions AS r WHERE r.kind = o.kind),
         o.call_by + (SELECT m.purge_margin FROM pawl.meta AS m WHERE m.one))
