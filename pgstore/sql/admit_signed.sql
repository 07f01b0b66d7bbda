-- Like admit_key.sql, for grants that another issuer signed.
@admission n.expires_at
  FROM @new_operations
 WHERE n.issued_at >= n.epoch_since                                      -- [A12]
   AND n.issued_at <= statement_timestamp() + n.issue_skew               -- [A4]
   AND n.expires_at - n.issued_at <= n.max_grant_lifetime                -- [A4]
   AND (n.issued_at >= n.raised_at OR n.expires_at - n.issued_at <= n.lifetime_before) -- [P1]
   AND n.expires_at + n.admission_leeway > statement_timestamp()         -- [A4]
   AND n.kind <> ALL (@guarded)                                          -- [Q5]
ON CONFLICT (id) DO NOTHING                                              -- [A7]
RETURNING id, created_at, grant_expiry
