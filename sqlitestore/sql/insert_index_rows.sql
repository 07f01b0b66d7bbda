-- Indexes the request with the time ?1 and the ID ?2 under four hashes.
INSERT OR IGNORE INTO pawl_request_index VALUES (?3, ?1, ?2), (?4, ?1, ?2), (?5, ?1, ?2), (?6, ?1, ?2)
