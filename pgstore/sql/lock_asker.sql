-- Lets one transaction at a time count and add the requests of an identity [Q10].
--
-- $1 the tenant, a space, and the principal of each identity
SELECT pg_advisory_xact_lock(hashtextextended(a.name, 5006417920)) FROM unnest($1::text[]) AS a (name)
