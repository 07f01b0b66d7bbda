-- Format 5. action is a keyed hash of the tenant, kind, and details [Q13]. It is NULL if the operation was erased, or
-- had been settled for a day when the store was migrated.
ALTER TABLE pawl_operations ADD COLUMN action INTEGER;
ALTER TABLE pawl_requests ADD COLUMN action INTEGER;
