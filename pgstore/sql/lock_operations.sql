-- Waits for the admissions in flight, which have read the old epoch or version. Later admissions wait for this
-- transaction [A12].
LOCK TABLE pawl.operations IN SHARE ROW EXCLUSIVE MODE
