// The public type of an action, and the options of its methods.

import type { CheckOptions } from "./check.js";
import type { Result } from "./result.js";
import type { RevisionOptions } from "./revision.js";
import type { RequestOptions } from "./target.js";

export interface AskOptions extends RequestOptions, RevisionOptions {
  user: string | null;
  /** The justification, which approvers see. */
  why?: string;
}

export interface ExecuteOptions extends RequestOptions, CheckOptions {}

export interface OnceOptions extends ExecuteOptions, RevisionOptions {}

/** Either a signed grant (a JWT), or the ID of a grant that the server issued. */
export type Grant = { token: string; grant?: undefined } | { grant: string; token?: undefined };

export type WithdrawOptions = Omit<AskOptions, "waitMs">;

/**
 * One kind of action, with details of type D and a result of type V. Extra is the status that only a best-effort
 * action has. Create it with Pawl.action.
 *
 * An ID, such as "refund-17", identifies one action. The action runs at most once, however often you retry with that
 * ID.
 */
export interface Action<D, V, Extra extends "maybe_done" = never> {
  /** Requests approval, and runs the action if it is approved. */
  ask(id: string, details: D, options: AskOptions): Promise<Result<V, Extra>>;
  /**
   * Runs the action at most once per ID, without approval. The kind must have no approval rule.
   *
   * Only the first user of an ID gets the result, and others get Reused. To share it, always pass the same user.
   */
  once(id: string, details: D, options: OnceOptions & { check: true }): Promise<Result<V> & { status: "done" }>;
  once(id: string, details: D, options: OnceOptions): Promise<Result<V, Extra>>;
  /**
   * Runs the action under an existing grant, at most once. A replay returns the recorded result. details are the ones
   * that you expect the grant to approve.
   *
   * Throws NotAllowed if the grant can't be verified, has expired, or is for other details or another user. That
   * doesn't use up the grant, but an earlier call may have, so check its status before you approve the action again.
   */
  execute(grant: Grant, details: D, options: ExecuteOptions & { check: true }): Promise<Result<V> & { status: "done" }>;
  execute(grant: Grant, details: D, options: ExecuteOptions): Promise<Result<V, Extra>>;
  /**
   * Returns the state of an earlier ask, once, or execute, or undefined if there is none. It never starts an action.
   * For a signed grant, id is its jti claim. With details, it throws Reused if the ID has other details.
   */
  status(
    id: string,
    options?: RequestOptions & RevisionOptions & { details?: D },
  ): Promise<Result<V, Extra> | undefined>;
  /**
   * Withdraws the user's own approval request. Throws Invalid if there is no such request.
   *
   * Without revision, it throws Reused if a later revision has taken effect, or still can, and doesn't stop it. So if a
   * retry can repeat the withdrawal after your own correction, pass revision: 1.
   *
   * If the result has newIdSafe, that request didn't run, but another revision can, so check otherRevision. Unless the
   * status is "refused", nothing was withdrawn, and a "waiting" action can still run unless an operator stops it.
   */
  withdraw(id: string, options: WithdrawOptions): Promise<Result<V, Extra>>;
}
