// Revisions: the numbered corrections of an ID. The server decides which of them can start.

import { Invalid } from "./errors.js";
import { hasStartedOrEnded, type Result } from "./result.js";

const maxRevision = 200;

export interface RevisionOptions {
  /**
   * Numbers the corrections of an ID, from 1 to 200. Revision 2 of "refund-17" is stored as "refund-17/2", and starts
   * only if no other revision has taken effect, or still can. Otherwise, the method throws Reused. A skipped number is
   * Invalid. ask first withdraws the user's previous revision, if that hasn't started.
   */
  revision?: number;
}

/** Returns the ID under which the server stores a revision. Throws Invalid if revision isn't a revision's number. */
export function storedName(id: string, revision: number | undefined): string {
  if (revision === undefined) return id;
  if (!Number.isInteger(revision) || revision < 1 || revision > maxRevision) {
    throw new Invalid(`revision must be a number from 1 to ${maxRevision}`);
  }
  return revision === 1 ? id : `${id}/${revision}`;
}

/**
 * Returns result with its next revision. Only a request that names the revision gets that, and neither a poll nor a
 * report does, so this calls fetchNext if the server could offer another one.
 */
export async function withNextRevision(
  result: Result,
  revision: number,
  fetchNext: () => Promise<number | undefined>,
): Promise<Result> {
  if (result.nextRevision) return result;
  const mayBeReplaced = result.nextStep === "correct" || result.nextStep === "stop" || !hasStartedOrEnded(result);
  // After an error, repeating the same revision is safe.
  const next = mayBeReplaced ? await fetchNext().catch(() => undefined) : undefined;
  return { ...result, nextRevision: next ?? revision };
}
