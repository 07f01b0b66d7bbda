-- Those of the requests with the IDs ?1, in hexadecimal, that wait at the time ?2 in the epoch ?3, unless they have an operation.
SELECT r.id
FROM json_each(?1) CROSS JOIN pawl_requests AS r ON r.id = unhex(value)
WHERE r.stage = 1 AND r.stage_until > ?2 AND r.epoch = ?3
