// The background work and connections of one client. Closing the client ends its session.

import { events } from "./builtins.js";
import { Stopwatch, sleep } from "./clock.js";
import { describeError } from "./describe.js";
import type { Call } from "./handler.js";
import type { Address, Server } from "./http.js";

export type Listeners = {
  /** Receives the errors that your functions throw. The log omits their messages, which can contain details. */
  onError?: (error: unknown, call: Call) => unknown;
  /** Receives the client's warnings. Defaults to console. */
  logger?: { warn(message: string): void };
};

export class Session {
  readonly server: Server;
  /** The worker's slots for each kind, or undefined if no worker has started. */
  workerConcurrency: number | undefined;
  readonly #listeners: Listeners;
  readonly #closing = new AbortController();
  readonly #running = new Set<Promise<void>>();
  readonly #recoveryHolds = new Map<object, { stopwatch: Stopwatch; delayMs: number }>();

  constructor(address: Address, listeners: Listeners) {
    events.setMaxListeners(0, this.#closing.signal);
    this.server = address.open(this.#closing.signal);
    this.#listeners = listeners;
  }

  get closing(): boolean {
    return this.#closing.signal.aborted;
  }

  /** Registers background work, so that close waits for it and its errors are logged. */
  track(work: Promise<unknown>): void {
    const tracked: Promise<void> = work
      .catch((error) => this.warn(`internal error: ${formatRedacted(error)}`))
      .then(() => void this.#running.delete(tracked));
    this.#running.add(tracked);
  }

  /** Sleeps, and returns true. If the client starts to close, it returns false immediately. */
  sleep(ms: number): Promise<boolean> {
    return sleep(ms, this.#closing.signal);
  }

  /**
   * Adds a hold, which pauses recovery in this session once delayMs has passed, until it is released.
   *
   * An owner takes a hold while it has a task but hasn't called the provider. Its lease can expire during an outage.
   * Without the hold, this process's worker could then take over before the owner reports "not_sent", and would have to
   * treat a call that was never sent as an unknown outcome.
   */
  holdRecovery(owner: object, delayMs: number): void {
    this.#recoveryHolds.set(owner, { stopwatch: new Stopwatch(), delayMs });
  }

  /** Moves a request's hold to its owner without a gap, because a reclaimed task's lease may have expired. */
  transferRecoveryHold(request: object, owner: object): void {
    const entry = this.#recoveryHolds.get(request);
    if (entry) this.#recoveryHolds.set(owner, entry);
    this.releaseRecoveryHold(request);
  }

  releaseRecoveryHold(owner: object): void {
    this.#recoveryHolds.delete(owner);
  }

  isRecoveryHeld(): boolean {
    return [...this.#recoveryHolds.values()].some(({ stopwatch, delayMs }) => stopwatch.elapsed() > delayMs);
  }

  warn(message: string): void {
    try {
      (this.#listeners.logger ?? console).warn(`pawl: ${message}`);
    } catch {
      // A failing logger must not prevent an outcome from being reported.
    }
  }

  /** Logs an error from an application's function. Only onError gets the message, which can contain details. */
  logHandlerError(what: string, error: unknown, call: Call): void {
    this.warn(`operation ${call.key}: ${what} ${formatRedacted(error)}`);
    const notify = async () => this.#listeners.onError?.(error, call);
    notify().catch((failure) => this.warn(`onError threw ${formatRedacted(failure)}`));
  }

  /** Interrupts sleeps and polls, and waits up to the timeout for running calls and their outcome reports. */
  async close(timeoutMs: number): Promise<void> {
    this.#closing.abort();
    const stopwatch = new Stopwatch();
    while (this.#running.size > 0 && stopwatch.elapsed() < timeoutMs) {
      await waitWithTimeout(timeoutMs - stopwatch.elapsed(), Promise.all(this.#running));
    }
    if (this.#running.size > 0) this.warn(`${this.#running.size} calls are still running; recovery will take over`);
    else this.server.close();
  }
}

/** Waits for work for at most ms milliseconds. The timeout doesn't cancel the work, and isn't an error. */
export async function waitWithTimeout<T>(ms: number, work: Promise<T>): Promise<T | undefined> {
  let timer: ReturnType<typeof setTimeout> | undefined; // aborting a sleep would create two errors, which is slow
  const timeout = new Promise<undefined>((resolve) => {
    timer = setTimeout(() => resolve(undefined), Math.max(ms, 0));
  });
  try {
    return await Promise.race([work, timeout]);
  } finally {
    clearTimeout(timer);
  }
}

/** Returns an error's type and stack trace. It omits the message, which can contain an action's details. */
function formatRedacted(error: unknown): string {
  const { stack, message } = Object(error);
  if (typeof stack !== "string" || typeof message !== "string" || !stack.includes(message)) return describeError(error);
  const frames = stack.slice(stack.indexOf(message) + message.length).match(/^ {4}at .*/gm) ?? [];
  return [describeError(error), ...frames].join("\n");
}
