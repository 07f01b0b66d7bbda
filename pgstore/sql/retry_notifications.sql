-- Makes the notifications due now that were attempted but not accepted, and returns a row for each.
UPDATE pawl.notices SET due_at = statement_timestamp()
 WHERE due_at > statement_timestamp() AND attempts > 0
   AND (SELECT @session FROM pawl.meta AS m WHERE m.one)                 -- [A1, A3, A11]
RETURNING event
