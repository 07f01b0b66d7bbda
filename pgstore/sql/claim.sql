-- Finding keys by their names [A19], and the declaration of keys per caller [A20].
-- docs/internals/sql.md explains the column names, the status codes, and the @macros.

-- name: part_has_claim
-- Whether the new operation n excludes other callers from its name.
(n.claim <> '' AND n.kind <> ALL (n.keys_per_caller))

-- name: part_is_claimed
-- Whether a key other than n.id has n's name. The unique index alone would miss the rows that don't have claims set.
coalesce((SELECT true FROM pawl.operations AS k
           WHERE k.issuer = '' AND k.name <> '' AND k.name = n.name AND k.kind = n.kind AND k.tenant = n.tenant AND k.id <> n.id LIMIT 1),
         (SELECT true FROM pawl.operations AS k
           WHERE length(k.erased) > 128 AND substr(k.erased, 129) = n.claim AND k.id <> n.id LIMIT 1), false)

-- name: find_holders
-- Returns 18 bytes for each holder: the index of its claim, and its ID. read_id only routes the result to its request.
SELECT n.read_id,
       (SELECT string_agg(int2send(c.i) || uuid_send(h.id), ''::bytea)
          FROM json_to_recordset(n.claims::json) AS c (i smallint, tenant text, kind text, name text, hash text, own uuid, request uuid),
               LATERAL (SELECT k.id FROM pawl.operations AS k
                         WHERE k.issuer = '' AND k.name <> '' AND k.name = c.name AND k.kind = c.kind AND k.tenant = c.tenant
                           AND k.id <> c.own AND c.kind <> ALL (n.keys_per_caller)
                         UNION ALL
                        SELECT k.id FROM pawl.operations AS k
                         WHERE length(k.erased) > 128 AND substr(k.erased, 129) = decode(c.hash, 'hex')
                           AND k.id <> c.own AND c.kind <> ALL (n.keys_per_caller)
                         UNION ALL
                        SELECT k.id FROM pawl.operations AS k WHERE k.id = c.own
                         UNION ALL
                        SELECT coalesce((SELECT r.id FROM pawl.requests AS r WHERE r.id = c.request),
                                        (SELECT g.id FROM pawl.grants AS g WHERE g.id = c.request),
                                        (SELECT k.id FROM pawl.operations AS k WHERE k.id = c.request))
                        OFFSET 0) AS h
         WHERE h.id IS NULL OR @replicated)                              -- [A13]
  FROM @rows(read_id uuid, claims text)

-- name: key_scopes
SELECT m.keys_per_caller, m.keys_per_caller_undone FROM pawl.meta AS m WHERE m.one

-- name: update_key_scopes
-- Every admission reads this row, so running instances follow at once.
UPDATE pawl.meta AS m
   SET keys_per_caller = coalesce($1::text[], '{}'), keys_per_caller_undone = coalesce($2::text[], '{}')
 WHERE m.one

-- name: operations_size
SELECT pg_catalog.pg_total_relation_size('pawl.operations')

-- name: list_key_callers
-- Reads every key. Like the next statement, it works in every format.
SELECT DISTINCT o.kind, o.tenant, o.identity_provider, o.principal
  FROM pawl.operations AS o
 WHERE o.issuer = '' AND o.name <> '' AND o.kind <> 'http.request'
 ORDER BY 1, 2, 3, 4

-- name: list_shared_keys
-- $1 the kinds to omit
SELECT o.id, o.name, o.kind, o.tenant, o.principal, o.status
  FROM (SELECT k.name, k.kind, k.tenant FROM pawl.operations AS k
         WHERE k.issuer = '' AND k.name <> '' AND k.kind <> 'http.request' AND k.kind <> ALL (coalesce($1::text[], '{}'))
         GROUP BY 1, 2, 3 HAVING count(*) > 1) AS shared
  JOIN pawl.operations AS o USING (name, kind, tenant)
 WHERE o.issuer = '' AND o.name <> ''
 ORDER BY o.kind, o.tenant, o.name, o.created_at
