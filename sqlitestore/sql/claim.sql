-- Finding keys by their names [A19].
-- docs/internals/sql.md explains the column names and the status codes.

-- name: list_other_keys
-- The keys that have a claim, except the caller's own. The conditions match those of the two partial indexes.
--
-- ?1 name  ?2 kind  ?3 tenant  ?4 the claim's hash  ?5 the ID of the caller's own key
SELECT id FROM pawl_operations WHERE issuer = '' AND name <> '' AND name = ?1 AND kind = ?2 AND tenant = ?3 AND id <> ?5
UNION ALL
SELECT id FROM pawl_operations WHERE length(erased) > 128 AND substr(erased, 129) = ?4 AND id <> ?5

-- name: list_used_ids
-- ?1 the ID of a key  ?2 the ID of an approval request
SELECT id FROM pawl_operations WHERE id = ?1
UNION ALL
SELECT ?2 WHERE EXISTS (SELECT 1 FROM pawl_requests WHERE id = ?2) OR EXISTS (SELECT 1 FROM pawl_grants WHERE id = ?2)
             OR EXISTS (SELECT 1 FROM pawl_operations WHERE id = ?2)

-- name: list_key_callers
-- Reads every key. Like the next statement, it works in every format.
SELECT DISTINCT kind, tenant, identity_provider, principal
FROM pawl_operations NOT INDEXED
WHERE issuer = '' AND name <> '' AND kind <> 'http.request'
ORDER BY kind, tenant, identity_provider, principal

-- name: list_shared_keys
-- ?1 the kinds to omit, as JSON, or NULL
SELECT o.id, o.name, o.kind, o.tenant, o.principal, o.status
FROM (SELECT name, kind, tenant FROM pawl_operations
       WHERE issuer = '' AND name <> '' AND kind <> 'http.request' AND kind NOT IN (SELECT value FROM json_each(?1))
       GROUP BY name, kind, tenant HAVING count(*) > 1) AS shared
JOIN pawl_operations AS o USING (name, kind, tenant)
WHERE o.issuer = '' AND o.name <> ''
ORDER BY o.kind, o.tenant, o.name, o.created_at
