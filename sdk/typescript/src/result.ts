// The public Result type, and its construction from the server's operations and approval requests.

import { decodeResult } from "./json.js";

/**
 * The state of one action.
 *
 * The status is one of these:
 * - "done": the action succeeded, and value is what its function returned.
 * - "refused": nothing happened. The request was denied, withdrawn, or expired, or the provider declined the call.
 * - "waiting": nothing has run yet, usually because approval is pending. Retry with the same ID.
 * - "unknown": the action is running, or its outcome isn't known yet. Retry with the same ID.
 */
export type Result<V = unknown> = {
  /** A description of the status, for a user or a language model. */
  text: string;
  /** Identifies the action in the console and in commands. It is undefined if the server rejected the request. */
  operationId?: string;
  /** The URL of the approval page. It is set only if approval is pending and the server has a console. */
  link?: string;
} & ({ status: "done"; value: V } | { status: "waiting" | "refused" | "unknown"; value?: undefined });

export type Outcome = { status: string; result?: string; reason?: string };
export type Operation = Outcome & { id: string; kind: string; result_base64?: string };
/** The API's representation of an approval request. */
export type Review = Operation & { operation_id: string; link?: string };

export function isSettled(result: Result): boolean {
  return result.status === "done" || result.status === "refused";
}

/** Reports whether the operation's last owner reported "not_sent", so that it is waiting for a new owner. */
export function wasReleased(operation: Operation): boolean {
  return operation.status === "admitted" && Boolean(operation.reason);
}

export function fromOperation(operation: Operation): Result {
  const { id: operationId, status, reason } = operation;
  if (status === "succeeded") {
    const text = operation.result || Buffer.from(operation.result_base64 ?? "", "base64").toString();
    return { status: "done", text: text ? `Done: ${text}` : "Done.", value: decodeResult(text), operationId };
  }
  if (status === "failed" || status === "revoked") return refused(reason || status, operationId);
  if (wasReleased(operation)) return waiting(reason ?? "", operationId);
  let state = "The outcome isn't known, and an operator must determine it.";
  if (status === "admitted") state = "The action is running.";
  if (status === "unknown") state = "The outcome isn't known yet.";
  return { status: "unknown", text: `${state} Ask again with the same ID, never with a new one.`, operationId };
}

/** Converts a review. server is the base URL for its link, which is relative if the server doesn't know its URL. */
export function fromReview(review: Review, server: string): Result {
  const { operation_id: id, status, reason } = review;
  if (status === "waiting") {
    const result = waiting("the request waits for approval", id);
    return review.link ? { ...result, link: new URL(review.link, server).href } : result;
  }
  if (status === "approved") return waiting("the request is approved, and the action is about to start", id);
  if (status === "denied" || status === "withdrawn" || status === "expired") {
    const how = status === "expired" ? "has expired" : `was ${status}`;
    return refused(reason ? `the request ${how}: ${reason}` : `the request ${how}`, id);
  }
  return fromOperation({ ...review, id });
}

export function refused(why: string, operationId?: string): Result {
  return { status: "refused", text: `Nothing happened: ${why}`, operationId };
}

export function waiting(why: string, operationId?: string): Result {
  return { status: "waiting", text: `Nothing has run yet: ${why}. Ask again with the same ID.`, operationId };
}
