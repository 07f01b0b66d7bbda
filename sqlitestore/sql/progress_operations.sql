-- The statuses of the operations with the IDs ?1, in hexadecimal.
SELECT o.id, o.status
FROM json_each(?1) CROSS JOIN pawl_operations AS o ON o.id = unhex(value)
