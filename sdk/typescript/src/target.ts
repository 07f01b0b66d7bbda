// What a request refers to: its user, its key or grant, and its details.

import { asProblem, Invalid, Problem } from "./errors.js";
import type { Details } from "./json.js";
import type { Operation } from "./result.js";
import { areEqual } from "./schema.js";

export interface RequestOptions {
  /** The user that the application acts for, which requires the on_behalf permission. null means the token's user. */
  user?: string | null;
  /** The user's tenant. */
  tenant?: string;
  /** How long to wait for approvers, or for an action that is running elsewhere. By default, the call doesn't wait. */
  waitMs?: number;
  /** Cancels the wait. An action that has started continues, and its outcome is recorded. */
  signal?: AbortSignal;
}

export type Under = { key: string } | { grant: string } | { token: string };
export type Intent = { kind: string; details: Details };

/** A signed grant, which identifies a request instead of an ID. */
export class Token {
  constructor(readonly text: string) {}
}

/** Handles details that don't fit this version of the action. Another version may have submitted them. */
export async function replayOrReject(misfit: string, respondedIfExists: Promise<boolean>): Promise<void> {
  const exists = await respondedIfExists.catch((error) => {
    throw asProblem(error).keepUncertain();
  });
  if (!exists) throw new Invalid(misfit);
}

export function checkSameDetails(record: Operation, details: Details): void {
  if (!areEqual(record.details, details)) {
    throw new Problem("key-reused", "the ID is in use for other details, and its action may have run");
  }
}
