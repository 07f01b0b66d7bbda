-- Runs after the store's time was moved back to ?1. A quota slot with a future time stays taken for one period from now.
UPDATE pawl_places SET taken_at = ?1 WHERE taken_at > ?1
