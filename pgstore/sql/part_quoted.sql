-- The details in the record of the request r, as a JSON string. No string in JSON can contain the two separators.
split_part(split_part(r.record, ',"Details":', 2), '},"Why":', 1)
