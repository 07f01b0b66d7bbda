-- Runs first in a transaction that keeps its first snapshot. Enabling a rule or raising the epoch waits for the
-- holders of this lock, and blocks new ones. Without this statement, the admission would take its snapshot,
-- wait for the lock, and then miss the new rule or epoch [A12, Q5].
LOCK TABLE pawl.operations IN ROW EXCLUSIVE MODE
