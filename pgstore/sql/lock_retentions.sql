-- Waits for other changes of retentions. A row that is missing can't be locked.
LOCK TABLE pawl.retentions IN SHARE ROW EXCLUSIVE MODE
