// Detects a provider's record that a function returned as a success, although its status says otherwise.

import { Invalid } from "./errors.js";
import type { Kind } from "./handler.js";
import { type Details, isRecord } from "./json.js";
import type { Session } from "./session.js";

const canceled = ["canceled", "cancelled"];
const declined = ["declined", "denied", "rejected"];
const failed = [...canceled, ...declined, "failed", "failure", "error"];
const pending = ["pending", "processing", "in_progress", "queued", "requires_action"];
// Kinds that only concern a refund, such as refund.notify and refund_request.create.
const aboutRefund = /notif|email|message|receipt|report|review|refunds?[_-]request/;

/**
 * Throws Invalid if value is a refund that has failed or is pending.
 *
 * For other kinds of action, such a status can be the goal, as when a subscription is canceled. It causes one warning.
 */
export function checkStatus(session: Session, kind: Kind, details: Details, value: unknown): void {
  const record = asRecord(value);
  if (!record) return;
  const kindHas = (...words: string[]) => kind.name.split(/[._-]/).some((word) => words.includes(word));
  const isRefundKind = kindHas("refund", "refunds") && !aboutRefund.test(kind.name);
  const isRefund = isRefundKind || [text(record.object), text(record.type)].includes("refund");
  const outer = statusOf(record);
  const nested = statusOf(unwrapRefund(record));
  const status = isRefund ? nested || outer : outer || nested;
  const isGoal =
    status === statusOf(details) ||
    (canceled.includes(status) && kindHas("cancel", "void")) ||
    (declined.includes(status) && kindHas("decline", "deny", "reject"));
  if (![...failed, ...pending].includes(status) || isGoal) return;
  const fix = pending.includes(status)
    ? "throw new Pending(its ID)"
    : 'throw Refused in perform, and return new Found(record, undefined, { status: "refused" }) from find';
  // The server accepts the provider's ID only if the message starts with these words.
  if (isRefund) throw new Invalid(`the refund has the status ${status}, so it isn't a success; ${fix}`);
  if (!kind.warnedStatuses.has(status)) {
    kind.warnedStatuses.add(status);
    session.warn(`a record of ${kind.name} counts as done with the status ${status}; if it isn't, ${fix}`);
  }
}

/** Returns the refund that is nested in record, or record itself if there is none. */
export function unwrapRefund(record: Details): Details {
  return asRecord(record.refund) ?? record;
}

/** Returns the fields of value, even if only a Map or toJSON exposes them, or undefined if value isn't a record. */
export function asRecord(value: unknown): Details | undefined {
  if (typeof value !== "object" || value === null || Array.isArray(value)) return undefined;
  if (value instanceof Map) return Object.fromEntries(value);
  const record = value as Details;
  if (statusOf(record) || record.refund || typeof record.toJSON !== "function") return record;
  const fields: unknown = record.toJSON();
  return isRecord(fields) ? fields : undefined;
}

function statusOf(record: Details): string {
  return text(record.status) || text(record.state);
}

function text(value: unknown): string {
  return typeof value === "string" ? value.toLowerCase() : "";
}
