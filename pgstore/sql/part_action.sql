-- The seed for the hash of the details of the row r.
hashtextextended(r.tenant || ' ' || r.kind, 0)
