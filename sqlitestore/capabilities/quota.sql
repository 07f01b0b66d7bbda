-- The quota slots that auto-approvals have consumed. Each attempt to take a slot deletes that quota's expired slots.
CREATE TABLE IF NOT EXISTS pawl_places (
    count_id   BLOB    NOT NULL CHECK (length(count_id) = 32),
    request_id BLOB    NOT NULL CHECK (length(request_id) = 16),
    taken_at   INTEGER NOT NULL
) STRICT;
CREATE INDEX IF NOT EXISTS pawl_places_taken ON pawl_places (count_id, taken_at);
