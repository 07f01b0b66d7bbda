-- Takes a slot of quota ?1 for request ?2 at time ?3, if fewer than ?4 slots are taken [Q12].
INSERT INTO pawl_places SELECT ?1, ?2, ?3 WHERE (SELECT count(*) FROM pawl_places WHERE count_id = ?1) < ?4
