-- Reads the store's metadata, including its saved time.
SELECT realm, secret, token_key, epoch, epoch_since, timings, clock
FROM pawl_meta
