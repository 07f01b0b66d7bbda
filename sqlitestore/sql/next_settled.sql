-- Returns the settlement time of the last of the next ?2 operations after the notification cursor. It excludes the
-- current time, ?1, because more operations could still settle at that time.
SELECT max(settled_at)
FROM (
    SELECT settled_at FROM pawl_operations
    WHERE settled_at >= (SELECT due_at FROM pawl_notices WHERE operation_id = x'') AND settled_at < ?1
    ORDER BY settled_at
    LIMIT ?2
)
