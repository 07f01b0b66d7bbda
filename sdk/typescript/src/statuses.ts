// The statuses that providers use for an action that hasn't succeeded.

export const canceled = ["canceled", "cancelled"];
export const declined = ["declined", "denied", "refused", "rejected"];
export const failed = [...canceled, ...declined, "failed", "failure", "error"];
export const pending = ["pending", "processing", "in_progress", "queued", "requires_action", "unknown"];
