// What a program's own functions get, return, and throw.

import type { Stopwatch } from "./clock.js";
import { Misconfigured } from "./errors.js";

/** The first argument of perform and of find. */
export interface Call {
  /** The operation's ID. Send it to the provider as the idempotency key, and look the call up by it. */
  readonly key: string;
  /** The function must end within this many milliseconds. */
  readonly timeoutMs: number;
  /** Aborts after timeoutMs. Pass it to fetch. */
  readonly signal: AbortSignal;
  readonly user: string;
  readonly tenant: string | undefined;
  /** Starts at 1, and grows each time that another owner takes the operation over. */
  readonly attempt: number;
}

/** The functions and settings of one kind of action, with the details D and the result V. */
export interface Handler<D, V> {
  /**
   * Calls the provider once, and returns the result. It throws Refused or NotSent if nothing happened. After any other
   * error, the outcome is unknown.
   */
  perform(call: Call, details: D): V | Promise<V>;
  /**
   * Asks the provider for call.key if an outcome is unknown. It returns the provider's record with the fields of the
   * details, a Found, or undefined. Without find, an operator decides.
   */
  find?(call: Call, details: D): Finding<D, V> | Promise<Finding<D, V>>;
  /** The time for one call. The default is 10 seconds. Write the same into the server's configuration, under kinds. */
  timeoutMs?: number;
  /** The provider recognizes a repeated call.key. Write its promises into the server's configuration, under kinds. */
  idempotent?: boolean;
}

type Finding<D, V> = Found<V> | { [Field in keyof D]: unknown } | undefined | null;

/** Throw it from perform if the provider confirmed that nothing happened and nothing will. Pawl records the message. */
export class Refused extends Error {
  override name = "Refused";
}

/** Throw it from perform if no request left for the provider. Pawl records the message, and a worker calls again. */
export class NotSent extends Error {
  override name = "NotSent";
}

/** What find returns if the provider's record doesn't have the form of the details, or isn't a success. */
export class Found<V = unknown> {
  /** It is "refused" if the call failed for good, and "unknown" if the provider has no final outcome yet. */
  readonly status: "done" | "refused" | "unknown";
  /** Why the provider refused the call. */
  readonly reason: string;

  /**
   * @param details The details as the provider has them. Pawl compares them with the approved ones.
   * @param value The result of a success.
   */
  constructor(
    readonly details: object,
    readonly value?: V,
    options: { status?: "done" | "refused" | "unknown"; reason?: string } = {},
  ) {
    this.status = options.status ?? "done";
    this.reason = options.reason ?? "";
  }
}

export const defaultTimeoutMs = 10_000;

/** Timers overflow after 24 days. */
const longestTimeoutMs = 7 * 24 * 3600_000;

/** A handler that was checked. */
export class Kind {
  readonly timeoutMs: number;
  /** The time since the last lookups for operations that wait for a person. */
  lookedUp?: Stopwatch;

  constructor(
    readonly name: string,
    readonly handler: Handler<unknown, unknown>,
  ) {
    const functions = handler?.find === undefined ? [handler?.perform] : [handler.perform, handler.find];
    if (functions.some((f) => typeof f !== "function" || f.constructor.name.endsWith("GeneratorFunction"))) {
      throw new Misconfigured(`${name} needs an object whose perform and find are functions, without yield`);
    }
    this.timeoutMs = handler.timeoutMs ?? defaultTimeoutMs;
    if (!(this.timeoutMs > 0 && this.timeoutMs <= longestTimeoutMs)) {
      throw new Misconfigured(`timeoutMs of ${name} must be positive, and at most a week`);
    }
  }
}
