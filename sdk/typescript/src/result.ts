// What a caller learns about an action.

import { decodeResult } from "./json.js";

/**
 * The state of one action. The status is one of these:
 * - "done": the action happened, and value is what its function returned.
 * - "refused": nothing happened. The request was denied, withdrawn, or expired, or the provider refused it.
 * - "waiting": nothing has run yet, usually because people must still answer. Call again with the same ID.
 * - "unknown": the action is running, or its outcome isn't known yet. Call again with the same ID.
 */
export type Result<V = unknown> = {
  /** Says the same in words, for a person or a model. */
  text: string;
  /** Identifies the action in the console and in commands. It is missing if the server refused the request. */
  operationId?: string;
  /** The page on which people answer. It is missing unless the request waits for them and the server has a console. */
  link?: string;
} & ({ status: "done"; value: V } | { status: "waiting" | "refused" | "unknown"; value?: undefined });

export type Outcome = { status: string; result?: string; reason?: string };
export type Operation = Outcome & { id: string; kind: string; result_base64?: string };
export type Review = Operation & { operation_id: string; link?: string };

export function isSettled(result: Result): boolean {
  return result.status === "done" || result.status === "refused";
}

/** Reports whether the last owner of an operation made no call, so that the operation waits for its next one. */
export function wasGivenBack(operation: Operation): boolean {
  return operation.status === "admitted" && Boolean(operation.reason);
}

export function ofOperation(operation: Operation): Result {
  const { id: operationId, status, reason } = operation;
  if (status === "succeeded") {
    const text = operation.result || Buffer.from(operation.result_base64 ?? "", "base64").toString();
    return { status: "done", text: text ? `Done: ${text}` : "Done.", value: decodeResult(text), operationId };
  }
  if (status === "failed" || status === "revoked") return refused(reason || status, operationId);
  if (wasGivenBack(operation)) return waiting(reason ?? "", operationId);
  let state = "The outcome isn't known, and an operator must find it out.";
  if (status === "admitted") state = "The action is running.";
  if (status === "unknown") state = "The outcome isn't known yet.";
  return { status: "unknown", text: `${state} Ask again with the same ID, never with a new one.`, operationId };
}

/** server is the base of the link, which is relative if the server doesn't know its own address. */
export function ofReview(review: Review, server: string): Result {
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
  return ofOperation({ ...review, id });
}

export function refused(why: string, operationId?: string): Result {
  return { status: "refused", text: `Nothing happened: ${why}`, operationId };
}

export function waiting(why: string, operationId?: string): Result {
  return { status: "waiting", text: `Nothing has run yet: ${why}. Ask again with the same ID.`, operationId };
}
