-- Inserts or updates an approval request. $15 is whether this transaction has locked the row. If it hasn't, and
-- another transaction has just inserted the row, the statement writes nothing and returns no row.
INSERT INTO pawl.requests
VALUES ($1::uuid, $2::text, $3::text, $4::text, $5::text, $6::timestamptz, $7::timestamptz, $8::timestamptz, $9::bigint,
        $10::smallint, $11::timestamptz, $12::timestamptz, $13::boolean, $14::text)
ON CONFLICT (id) DO UPDATE
   SET (asked_at, answer_by, approved_at, epoch, stage, stage_until, notice_at, notice_failed, record)
     = ($6, $7, $8, $9, $10, $11, $12, $13, $14)
 WHERE $15::boolean
RETURNING id
