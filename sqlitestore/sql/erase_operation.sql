-- Keeps the row and its ID, so that a second use is still rejected [A2].
UPDATE pawl_operations
SET issuer = '', namespace = '', name = '', details = '',
    identity_provider = '', tenant = '', principal = '', scopes = '', generation = '',
    result = iif(result IS NULL, NULL, x''), reason = '', erased = ?2
WHERE id = ?1
