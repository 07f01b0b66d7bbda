-- Counts all unsettled operations, those that require an operator, and those due for recovery since ?1. Also returns
-- the creation times of the oldest unsettled one, the oldest that requires an operator, and the oldest open one.
SELECT count(*), count(iif(status IN (30, 40), 1, NULL)), count(iif(status IN (10, 20) AND recover_at <= ?1, 1, NULL)),
       min(created_at), min(iif(status IN (30, 40), created_at, NULL)), min(iif(status IN (10, 20), created_at, NULL))
FROM pawl_operations INDEXED BY pawl_operations_due
WHERE settled_at IS NULL AND status < 50
