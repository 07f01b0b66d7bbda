// Detects a provider's record that a function returned as a success, although its status says otherwise.

import { Invalid } from "./errors.js";
import type { Kind } from "./handler.js";
import type { Details } from "./json.js";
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
  const kindHas = (...words: string[]) => kind.name.split(/[._-]/).some((word) => words.includes(word));
  const isRefundKind = kindHas("refund", "refunds") && !aboutRefund.test(kind.name);
  const isRefund = isRefundKind || [text(record.object), text(record.type)].includes("refund");
  const outer = statusOf(record);
  const nested = statusOf(asRecord(record.refund));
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

/** Returns the fields of value that identify a refund and its status, even if only a Map or toJSON exposes them. */
export function asRecord(value: unknown): Details {
  const record = readFields(value);
  if (statusOf(record)) return record;
  try {
    return { ...record, ...readFields((value as { toJSON?(): unknown } | undefined)?.toJSON?.()) };
  } catch {
    return record;
  }
}

function readFields(value: unknown): Details {
  const fields: Details = {};
  for (const name of ["id", "object", "type", "status", "state", "refund"]) {
    try {
      const field = value instanceof Map ? value.get(name) : (value as Details | undefined)?.[name];
      if (field !== undefined) fields[name] = field;
    } catch {
      // A getter can throw any error.
    }
  }
  return fields;
}

function statusOf(record: Details): string {
  return text(record.status) || text(record.state);
}

function text(value: unknown): string {
  return typeof value === "string" ? value.toLowerCase() : "";
}
