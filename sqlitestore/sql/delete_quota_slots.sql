-- Deletes the slots of quota ?1 that were taken up to time ?2.
DELETE FROM pawl_places WHERE count_id = ?1 AND taken_at <= ?2
