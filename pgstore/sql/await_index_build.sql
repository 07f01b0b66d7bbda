-- Waits for a concurrent index build, without blocking admissions. If lock_operations.sql waited for the build
-- instead, admissions would queue behind it.
LOCK TABLE pawl.operations IN SHARE UPDATE EXCLUSIVE MODE
