// Builds a Result from the server's operations and approval requests.

import { oldServer, Problem } from "./errors.js";
import {
  type Operation,
  type Reason,
  type Result,
  type Review,
  type Revision,
  type RevisionBody,
  wasReleased,
} from "./result.js";

const disagreement =
  "Warning: the provider's reports disagree. The action may have been reversed, as with a returned refund, " +
  "or may have happened twice. Check it at the provider. Recorded outcome: ";
const nothingHappened = "Nothing happened: ";
const inDoubt = "Recorded as failed, but it may still have an effect. Check at the provider before you try again: ";
const stalledAdvice =
  "No process is working on the action. " +
  "Start a worker for its kind, or have an operator check what happened and resolve it.";

export function fromOperation(operation: Operation): Result {
  const result = withFields(operation.stalled ? fromStalled(operation) : fromStatus(operation), operation);
  if (!operation.duplicate_suspected) return result;
  return { ...result, duplicateSuspected: true, text: disagreement + result.text };
}

/** Passes on what the server has determined. Throws Problem if it is too old to do that. */
function withFields(result: Result, record: Operation): Result {
  if (!record.next_step) throw new Problem("unavailable", oldServer);
  const complete = { ...result, nextStep: record.next_step };
  if (record.new_id_safe) complete.newIdSafe = true;
  if (record.next_revision) complete.nextRevision = record.next_revision;
  if (record.decline_code) complete.declineCode = record.decline_code;
  if (record.provider_id) complete.providerId = record.provider_id;
  if (record.pending) complete.pending = true;
  if (record.never_started) complete.neverStarted = true;
  if (record.no_effect) complete.noEffect = true;
  if (record.other_revision) {
    complete.otherRevision = toRevision(record.other_revision);
    if (result.status === "refused") complete.text = mention(complete.otherRevision, result.text);
  }
  return complete;
}

function toRevision(other: RevisionBody): Revision {
  const described = {
    revision: other.revision,
    nextStep: other.next_step,
    newIdSafe: other.new_id_safe,
    name: other.name,
    operationId: other.operation_id,
  };
  const { status } = other;
  if (status === "succeeded") return { ...described, status: "done", value: toValue(other.result ?? "") };
  if (status === "waiting" || status === "approved") return { ...described, status: "waiting" };
  const hasEnded = status === "failed" || status === "expired" || other.new_id_safe;
  return { ...described, status: hasEnded ? "refused" : "unknown" };
}

/** Keeps the text of an ended revision from saying that nothing happened to the whole action. */
function mention(other: Revision, text: string): string {
  const states: Record<string, string> = { done: "has succeeded", waiting: "can still run" };
  const state = other.newIdSafe ? "has ended too" : (states[other.status] ?? "may have taken effect, or may still");
  let advice = other.newIdSafe ? "go by it" : "go by it, and don't run the action again";
  if (other.nextStep === "investigate") {
    advice = "its outcome needs checking, so don't run the action again before that";
  }
  const own = text.startsWith(nothingHappened) ? text.slice(nothingHappened.length) : text;
  return `Revision ${other.revision} ${state}. If that is the same action, ${advice}. This ID has ended: ${own}`;
}

function toValue(text: string): unknown {
  const decoded = decodeResult(text);
  // A webhook or an operator records a bare ID, such as 1e5 or one with more digits than a number holds.
  const isChanged = typeof decoded === "number" && text !== `${decoded}` && !isPythonFloat(text, decoded);
  return isChanged ? text : decoded;
}

function fromStalled(operation: Operation): Result {
  if (wasReleased(operation)) {
    const result = waiting("not_sent", operation.reason ?? "", operation.id);
    return { ...result, text: `${result.text} ${stalledAdvice}`, stalled: true };
  }
  return { ...unknown("recovering", `The outcome isn't known. ${stalledAdvice}`, operation.id), stalled: true };
}

function fromStatus(operation: Operation): Result {
  const { id: operationId, status, reason } = operation;
  if (status === "succeeded") {
    const text = operation.result || Buffer.from(operation.result_base64 ?? "", "base64").toString();
    const value = toValue(text);
    return { status: "done", text: text ? `Done: ${text}` : "Done.", value, operationId, nextStep: "done" };
  }
  if (status === "maybe_done") {
    const text = `The action may or may not have happened, and won't be sent again${reason ? `: ${reason}` : "."}`;
    const result: Result<unknown, "maybe_done"> = { status, text, operationId, nextStep: "stop" };
    return result as Result; // Pawl.action widens the type again
  }
  if (status === "failed" && operation.canceled_unsent) {
    const why = `an operator canceled the action: ${reason || status}`;
    return { ...refused(status, why, operationId), canceledUnsent: true };
  }
  if (status === "failed" || status === "revoked") {
    const result = refused(operation.never_started ? "never_started" : status, reason || status, operationId);
    return status === "failed" && !operation.new_id_safe ? { ...result, text: inDoubt + (reason || status) } : result;
  }
  if (wasReleased(operation)) return waiting("not_sent", reason ?? "", operationId);
  if (status === "admitted") return unknown("running", "The action is running.", operationId);
  if (status === "unknown" && operation.pending) {
    return unknown("recovering", "The action is pending at the provider.", operationId);
  }
  if (status === "unknown") return unknown("recovering", "The outcome isn't known yet.", operationId);
  return unknown("needs_reconciliation", "The outcome isn't known, and an operator must determine it.", operationId);
}

/** Converts a review. server is the base URL for its link, which is relative if the server doesn't know its URL. */
export function fromReview(review: Review, server: string): Result {
  const { operation_id: id, status, reason } = review;
  if (status === "waiting") {
    const unclear = review.unclear ? `; ${review.unclear}` : "";
    const result = withFields(waiting("approval_pending", `the request waits for approval${unclear}`, id), review);
    return review.link ? { ...result, link: new URL(review.link, server).href } : result;
  }
  const why = reason ? `: ${reason}` : "";
  if (status === "expired") return withFields(refused(status, `the request has expired${why}`, id), review);
  if (status === "denied" || status === "withdrawn") {
    const result = withFields(refused(status, `the request was ${status}${why}`, id), review);
    const last = review.events?.at(-1);
    // The server has one status for a withdrawal and a revocation.
    if (status === "withdrawn" && last?.what !== "withdrawn") return { ...result, reason: "revoked" };
    return withDecider(result, last?.source);
  }
  const result =
    status === "approved"
      ? withFields(waiting(status, "the request is approved, and the action hasn't started", id), review)
      : fromOperation({ ...review, id });
  return withDecider(result, review.approved?.at(-1));
}

export function withDecider(result: Result, decidedBy: string | undefined): Result {
  return decidedBy ? { ...result, decidedBy } : result;
}

export function refused(reason: Reason, why: string, operationId?: string): Result {
  return { status: "refused", reason, text: nothingHappened + why, operationId, nextStep: "stop" };
}

export function waiting(reason: Reason, why: string, operationId?: string): Result {
  const text = `Nothing has run yet: ${why}. Ask again with the same ID.`;
  return { status: "waiting", reason, text, operationId, nextStep: "retry" };
}

function unknown(reason: Reason, state: string, operationId: string): Result {
  const text = `${state} Ask again with the same ID, never with a new one.`;
  return { status: "unknown", reason, text, operationId, nextStep: "retry" };
}

/** Reports whether text is a number as Python records it, such as 250.0 or 5e-05. */
function isPythonFloat(text: string, value: number): boolean {
  const size = Math.abs(value);
  const hasExponent = (size > 0 && size < 1e-4) || size >= 1e16;
  if (hasExponent && text === value.toExponential().replace(/e-(\d)$/, "e-0$1")) return true;
  return text === (Object.is(value, -0) ? "-0.0" : `${value}.0`);
}

// All JSON matches this, but a provider's ID, such as re_123 or a UUID, doesn't. Letting JSON.parse throw is slow.
const mayBeJson = /^\s*(?:["[{]|(?:true|false|null|-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?)\s*$)/;

/** Parses a recorded result. Text that isn't JSON is returned as a string. */
export function decodeResult(text: string): unknown {
  if (text === "") return undefined;
  if (!mayBeJson.test(text)) return text;
  try {
    return JSON.parse(text);
  } catch {
    return text;
  }
}

/** Makes the text of an unfinished action say that the withdrawal didn't stop it. */
export function afterWithdrawal<V>(result: Result<V>): Result<V> {
  if (result?.status !== "waiting" && result?.status !== "unknown") return result;
  const unsent =
    "It hasn't been sent yet, and can still run, even a day later, unless an operator stops it with: " +
    `pawl cancel ${result.operationId} --reason TEXT`;
  const state = result.status === "waiting" ? unsent : result.text;
  return { ...result, text: `It is too late to withdraw the request, so the action wasn't stopped. ${state}` };
}
