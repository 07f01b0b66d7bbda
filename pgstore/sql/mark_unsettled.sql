-- Marks unsettled operations as possibly called many times, and ends their current ownership [A12].
--
-- $1 number of outstanding call permits to add
UPDATE pawl.operations
   SET standing = standing + $1::integer, fence = fence + 1, lease_until = least(lease_until, clock_timestamp())
 WHERE status < 50
