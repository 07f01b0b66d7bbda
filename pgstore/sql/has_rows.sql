-- Determines whether a store was in use, although the table meta is empty.
SELECT EXISTS (SELECT FROM pawl.operations) OR EXISTS (SELECT FROM pawl.grants)
