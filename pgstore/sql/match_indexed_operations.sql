-- Like match_operations.sql, through the indexes operations_action and operations_unsettled. Both are read in
-- one snapshot, so an operation that settles meanwhile is found once. $6 is maximum number of rows.
SELECT @found_operation
  FROM (SELECT * FROM pawl.operations AS r
         WHERE r.status >= 50 AND r.kind <> ''
           AND hashtextextended(r.details, 0) # hashtextextended(r.tenant || ' ' || r.kind, 0) = ANY (@hashes)
         UNION ALL
        SELECT * FROM pawl.operations AS r WHERE r.status < 50) AS r
 WHERE r.created_at >= coalesce($4::timestamptz, '-infinity') AND r.created_at < coalesce($5::timestamptz, 'infinity')
   AND @matching AND r.details = ANY ($3::text[])
 LIMIT $6::integer
