-- Lists the approval requests at stage $7 (1 pending, 2 approved). part_filter.sql has the other parameters.
WITH page AS MATERIALIZED (
    SELECT * FROM pawl.requests AS r WHERE r.stage > 0 AND r.kind <> '' AND r.stage = $7::smallint AND @open AND @filter
)
@page ORDER BY r.asked_at DESC, r.id DESC
