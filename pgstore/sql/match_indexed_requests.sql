-- Like match_requests.sql, through the index requests_action. $6 is maximum number of rows.
@found_request
 WHERE r.record <> '' AND hashtextextended(@quoted, 0) # hashtextextended(r.tenant || ' ' || r.kind, 0) = ANY (@hashes)
   AND r.asked_at >= coalesce($4::timestamptz, '-infinity') AND r.asked_at < coalesce($5::timestamptz, 'infinity')
   AND @matching AND @quoted = ANY ($3::text[])
 LIMIT $6::integer
