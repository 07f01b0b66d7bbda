-- Serializes changes of retention periods. It locks the table, because a missing row can't be locked.
LOCK TABLE pawl.retentions IN SHARE ROW EXCLUSIVE MODE
