-- The table of approval requests. An instance without the approval tables substitutes an empty subquery.
pawl.requests
