-- Reads the rate limit state of receiver ?1. See put_rate_limit.sql.
SELECT problem FROM pawl_notices WHERE operation_id = x'00' AND event = ?1
