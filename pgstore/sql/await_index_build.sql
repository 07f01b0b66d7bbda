-- Waits for a concurrent index build, without blocking admissions. If lock_operations.sql waited for it, they would queue behind that.
LOCK TABLE pawl.operations IN SHARE UPDATE EXCLUSIVE MODE
