-- The poll of waiting callers.
-- docs/internals/sql.md explains the column names and the status codes.

-- name: progress_operations
-- The statuses of the operations with the hexadecimal IDs ?1.
SELECT o.id, o.status
FROM json_each(?1) CROSS JOIN pawl_operations AS o ON o.id = unhex(value)

-- name: progress_requests
-- Returns which of the requests with the hexadecimal IDs ?1 are pending at time ?2 in epoch ?3.
-- It doesn't check whether they have an operation.
SELECT r.id
FROM json_each(?1) CROSS JOIN pawl_requests AS r ON r.id = unhex(value)
WHERE r.stage = 1 AND r.stage_until > ?2 AND r.epoch = ?3
