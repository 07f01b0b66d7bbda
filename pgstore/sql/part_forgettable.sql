-- The operation o can get its kind's retention, once it is settled [P6]. An erased grant has no issuer either.
o.issuer = '' AND o.grant_expiry IS NULL AND o.status <> 70 AND o.marks = 0
