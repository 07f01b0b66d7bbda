// Predicates that recognize Pawl's successful responses, by fields that every version of the server sends.
//
// A 200 status isn't enough, because a gateway can respond with its own JSON.

import { isRecord } from "./json.js";

export type Shape = (body: Record<string, unknown>) => boolean;

const uuid = /^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/;
const statuses = [
  "admitted",
  "unknown",
  "needs_reconciliation",
  "conflict",
  "failed",
  "maybe_done",
  "succeeded",
  "revoked",
];

function isUuid(value: unknown): boolean {
  return typeof value === "string" && uuid.test(value);
}

export function isOperation(body: unknown): boolean {
  return isRecord(body) && isUuid(body.id) && "kind" in body && "status" in body;
}

export const isOperationStatus: Shape = (body) => statuses.some((status) => status === body.status);

/** Matches a review, which is the API's representation of an approval request. */
export const isReview: Shape = (body) => isUuid(body.operation_id) && "status" in body;

export const isTask: Shape = (body) => isOperation(body.operation) && isRecord(body.task) && "token" in body.task;

export const isKindSettings: Shape = (body) => typeof body.finish_within_ms === "number" && "idempotent" in body;

export const isReadiness: Shape = (body) => typeof body.ready === "boolean";

/** Matches the response to an approval request: the grant if it is approved, or else the pending request. */
export function grantOrReview(id: string): Shape {
  return (body) => body.grant === id || isReview(body);
}

/** Matches what the server has found under an ID, which can be nothing. */
export function resultOf(id: string): Shape {
  return (body) => body.id === id;
}

export function withList(name: string): Shape {
  return (body) => Array.isArray(body[name]);
}
