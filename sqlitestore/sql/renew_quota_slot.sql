-- If request ?2 took a slot of quota ?1 after time ?4, restarts the period of that slot at time ?3.
UPDATE pawl_places SET taken_at = ?3 WHERE count_id = ?1 AND request_id = ?2 AND taken_at > ?4
