-- Lets only one transaction at a time count and add a requester's approval requests [Q10].
--
-- $1 for each requester, the tenant, a space, and the principal
SELECT pg_advisory_xact_lock(hashtextextended(a.name, 5006417920)) FROM unnest($1::text[]) AS a (name)
