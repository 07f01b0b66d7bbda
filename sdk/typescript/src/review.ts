// The public Review and Page types, and their construction from the server's approval requests.

import type { Details } from "./json.js";
import type { Review as RequestBody, Result } from "./result.js";
import { fromReview } from "./translate.js";

/**
 * An approval request, as one user sees it.
 *
 * Show text to an approver, in full and as plain text. If you show the other fields instead, show all of those that
 * text contains, and remember that the requester chose id, details, and why.
 */
export interface Review {
  /** Everything that a decision covers, on several lines, with the warnings first and invisible characters escaped. */
  text: string;
  id: string;
  kind: string;
  /** The requester. */
  user: string;
  tenant?: string;
  details: Details;
  /** The requester's justification. */
  why: string;
  /** A description of the approval rule that applies. */
  rule: string;
  approvedBy: string[];
  /** Sentences for the approver, for example that the same action exists under another ID. */
  warnings: string[];
  /** Send it with the form, and pass it to approve or deny. It is undefined unless the request awaits this user. */
  seen?: string;
  /** Why this user can't approve the pending request. */
  note?: string;
  /** The state of the request or its action. */
  result: Result;
}

/** One page of approval requests. Even a short or empty page can have a next one. */
export interface Page {
  reviews: Review[];
  /** The cursor of the next page. It is undefined on the last. */
  next?: string;
}

/** The API's representation of an approval request, with the fields that only approvers need. */
export type ReviewBody = RequestBody & {
  for: string;
  details: Details;
  tenant?: string;
  identity_provider?: string;
  why?: string;
  asked_at: string;
  rule: string;
  seen?: string;
  note?: string;
  same_action?: unknown[];
  searched_since?: string;
  call_warnings?: string[];
  corrects?: { name: string; status: string; reason?: string; kind: string; details?: Details };
};

/** Converts a request. server is the base URL for its link. */
export function toReview(body: ReviewBody, server: string): Review {
  const isDuplicate = Boolean(body.seen && body.same_action?.length); // the server's note is then the warning
  const warnings = [
    isDuplicate && body.note,
    body.searched_since && `The search for the same action skipped operations before ${body.searched_since}.`,
    body.unclear,
    ...(body.call_warnings ?? []),
  ].flatMap((warning) => (warning ? [reveal(warning)] : []));
  return {
    text: [...warnings, ...describe(body)].join("\n"),
    id: body.id,
    kind: body.kind,
    user: body.for,
    tenant: body.tenant,
    details: body.details,
    why: body.why ?? "",
    rule: body.rule,
    approvedBy: body.approved ?? [],
    warnings,
    seen: body.seen,
    note: isDuplicate ? undefined : body.note,
    result: fromReview(body, server),
  };
}

/** Returns a line for each value. The values are JSON, so that a requester can't forge a line. */
function describe(body: ReviewBody): string[] {
  const { name, status, reason, kind, details } = body.corrects ?? {};
  return Object.entries({
    Request: body.id,
    Action: body.kind,
    Details: body.details,
    Requester: body.for,
    Tenant: body.tenant,
    "Identity provider": body.identity_provider,
    Reason: body.why,
    "Requested at": body.asked_at,
    Rule: body.rule,
    Corrects: body.corrects && { name, status, reason, kind, details },
  })
    .filter(([, value]) => value !== undefined)
    .flatMap(([label, value]) => `${label}: ${JSON.stringify(value, null, 2)}`.split("\n").map(reveal));
}

/** Escapes the characters that could hide or reorder text. */
function reveal(text: string): string {
  const hidden = /(?! )[\p{C}\p{Z}\p{Default_Ignorable_Code_Point}\u2800]/gu;
  return text.replace(hidden, (character) => `\\u{${character.codePointAt(0)?.toString(16)}}`);
}
