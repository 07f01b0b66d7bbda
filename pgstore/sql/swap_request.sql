-- Writes approval requests that were read without a lock (compare-and-swap), each with its new grant if
-- issued_at isn't null [Q4]. It returns the IDs that it wrote. It skips a request that has changed since the
-- read, whose operation was created or deleted since then, or whose requester may have reached max_waiting. If
-- a grant was inserted in the meantime, the statement fails.
WITH allowed AS MATERIALIZED (
    SELECT n.*
      FROM @rows(id uuid, kind text, identity_provider text, tenant text, principal text, asked_at timestamptz, answer_by timestamptz, approved_at timestamptz, asked_in bigint, stage smallint, stage_until timestamptz, notice_at timestamptz, notice_failed boolean, record text, read_hash bytea, read_operation boolean, max_waiting bigint, waiting_in_batch bigint, issuer text, namespace text, name text, approved_by text, for_provider text, for_tenant text, for_principal text, grant_kind text, details text, issued_at timestamptz, expires_at timestamptz, issued_in bigint)
     WHERE n.read_operation = ((SELECT o.id FROM pawl.operations AS o WHERE o.id = n.id) IS NOT NULL)
       AND (n.max_waiting <= 0 OR n.max_waiting > n.waiting_in_batch + (  -- [Q10] counts the requests under all rules
               SELECT count(*) FROM pawl.requests AS r
                WHERE r.stage = 1 AND r.principal <> '' AND @open AND r.id <> n.id
                  AND (r.identity_provider, r.tenant, r.principal, r.kind) = (n.identity_provider, n.tenant, n.principal, n.kind)))
), added AS (
    INSERT INTO pawl.requests
    SELECT a.id, a.kind, a.identity_provider, a.tenant, a.principal, a.asked_at, a.answer_by, a.approved_at, a.asked_in,
           a.stage, a.stage_until, a.notice_at, a.notice_failed, a.record
      FROM allowed AS a WHERE a.read_hash IS NULL
        ON CONFLICT (id) DO NOTHING
    RETURNING id
), changed AS (
    UPDATE pawl.requests AS r
       SET (asked_at, answer_by, approved_at, epoch, stage, stage_until, notice_at, notice_failed, record)
         = (a.asked_at, a.answer_by, a.approved_at, a.asked_in, a.stage, a.stage_until, a.notice_at, a.notice_failed, a.record)
      FROM allowed AS a
     WHERE r.id = a.id AND r.id = ANY (ARRAY(SELECT id FROM allowed WHERE read_hash IS NOT NULL))
       AND sha256(convert_to(r.record, 'UTF8')) = a.read_hash            -- compared again after any wait for the row
    RETURNING r.id
), written AS (
    SELECT id FROM added UNION ALL SELECT id FROM changed
), granted AS (
    INSERT INTO pawl.grants (
           id, issuer, namespace, name, approved_by, identity_provider, tenant, principal, kind, details, issued_at, expires_at, epoch)
    SELECT a.id, a.issuer, a.namespace, a.name, a.approved_by, a.for_provider, a.for_tenant, a.for_principal, a.grant_kind, a.details,
           a.issued_at, a.expires_at, a.issued_in
      FROM allowed AS a WHERE a.issued_at IS NOT NULL AND a.id = ANY (ARRAY(SELECT id FROM written))
)
SELECT id FROM written
