-- The hashes of the actions of the unsettled operations with one of the kinds $1 and the details $2. An operation of any
-- age can become unsettled again.
SELECT hashtextextended(r.details, @action), r.id
  FROM pawl.operations AS r
 WHERE r.status < 50 AND r.kind = ANY ($1::text[]) AND r.details = ANY ($2::text[])
