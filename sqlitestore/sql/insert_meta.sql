-- Initializes a new store. epoch_since makes it reject other issuers' grants that predate the store [A12].
INSERT INTO pawl_meta (one, realm, secret, token_key, created_at, clock, epoch, epoch_since, timings)
VALUES (1, ?1, ?2, ?3, ?4, ?4, 0, ?4 + ?5, ?6)
