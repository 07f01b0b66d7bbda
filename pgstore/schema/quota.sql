-- The quota slots that auto-approvals have consumed. Each attempt to consume one deletes its quota's expired slots.
CREATE TABLE IF NOT EXISTS pawl.places (
    count_id   bytea       NOT NULL CHECK (length(count_id) = 32),
    taken_at   timestamptz NOT NULL,
    request_id uuid        NOT NULL,
    PRIMARY KEY (count_id, taken_at, request_id)
);
