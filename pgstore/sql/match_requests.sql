-- Finds requests by their intents. part_matching.sql has the parameters; here, the details are JSON strings.
@found_request
 WHERE r.asked_at > '-infinity'
   AND r.asked_at >= coalesce($4::timestamptz, '-infinity') AND r.asked_at < coalesce($5::timestamptz, 'infinity')
   AND @matching AND @quoted = ANY ($3::text[])
