-- True if its kind's retention period applies to the operation o once it is settled [P6]. An empty issuer
-- doesn't prove that the operation used an idempotency key, because erasing an operation also empties its
-- issuer.
o.issuer = '' AND o.grant_expiry IS NULL AND o.status <> 70 AND o.marks = 0
