// The errors that callers see, and the server's problems from which they come.

import type { Operation } from "./result.js";

/** The base of all errors. This call performed nothing. Without a subclass, the server has an internal error. */
export class PawlError extends Error {
  override name = "PawlError";
}

/** The server or its store doesn't respond. The action can still run later. Repeat the call with the same ID. */
export class Unavailable extends PawlError {
  override name = "Unavailable";
}

/** An argument can't be used. Correct the call. */
export class Invalid extends PawlError {
  override name = "Invalid";
}

/** The ID belongs to an action with other details or another user. Use a new ID only for a new action. */
export class Reused extends PawlError {
  override name = "Reused";
}

/** The token or the server's rules don't allow the call. The message says what is missing. */
export class NotAllowed extends PawlError {
  override name = "NotAllowed";
}

/** The URL, the server, or this program is set up wrongly. The message says what to change. */
export class Misconfigured extends PawlError {
  override name = "Misconfigured";
}

/** A request that didn't succeed. Its type and reason are those of the HTTP API. */
export class Problem extends Error {
  retryAfterMs = 0;
  /** This request, or an earlier copy of it, can have written something. */
  unanswered = false;

  constructor(
    readonly type: string,
    message: string,
    readonly reason = "",
    readonly operation?: Operation,
  ) {
    super(message);
  }

  is(...types: string[]): boolean {
    return types.includes(this.type);
  }

  get temporary(): boolean {
    return this.is("unavailable", "not-confirmed");
  }

  get wroteNothing(): boolean {
    return ["overloaded", "unreachable", "closed"].includes(this.reason);
  }

  /** Whether Pawl has judged the request itself. A proxy's response or a refused token says nothing about it. */
  get decided(): boolean {
    if (this.reason === "unauthorized") return false;
    return this.is("invalid", "refused", "expired", "key-reused", "not-found", "not-the-owner");
  }
}

/** Returns a caught error if it is a Problem, and throws any other again. */
export function asProblem(error: unknown): Problem {
  if (error instanceof Problem) return error;
  throw error;
}

/** Returns an error as callers see it. */
export function publicError(error: unknown): unknown {
  if (!(error instanceof Problem)) return error;
  if (error.temporary) return new Unavailable(error.message);
  if (error.is("invalid", "not-found")) return new Invalid(error.message);
  if (error.is("key-reused")) return new Reused(error.message);
  if (error.is("refused")) return new NotAllowed(error.message);
  if (error.is("misconfigured")) return new Misconfigured(error.message);
  return new PawlError(error.message);
}
