// The running work and the connections of one client, until it closes.

import { setMaxListeners } from "node:events";
import { Stopwatch, sleep } from "./clock.js";
import type { Call } from "./handler.js";
import { type Address, Server } from "./http.js";
import { typeName } from "./json.js";

export type Listeners = {
  /** Gets the errors of your functions, whose messages the log leaves out. */
  onError?: (error: unknown, call: Call) => unknown;
  /** The default is console. */
  logger?: { warn(message: string): void };
};

export class Session {
  readonly server: Server;
  hasWorker = false;
  readonly #listeners: Listeners;
  readonly #closing = new AbortController();
  readonly #running = new Set<Promise<void>>();
  readonly #unheard = new Map<object, { watch: Stopwatch; afterMs: number }>();

  constructor(address: Address, listeners: Listeners) {
    setMaxListeners(0, this.#closing.signal);
    this.server = new Server(address, this.#closing.signal);
    this.#listeners = listeners;
  }

  get closing(): boolean {
    return this.#closing.signal.aborted;
  }

  /** Lets work go on apart from its caller, and makes close wait for it. */
  track(work: Promise<unknown>): void {
    const tracked: Promise<void> = work
      .catch((error) => this.warn(`an internal error: ${describe(error)}`))
      .then(() => void this.#running.delete(tracked));
    this.#running.add(tracked);
  }

  /** Pauses, and returns false if the client closes. */
  sleep(ms: number): Promise<boolean> {
    return sleep(ms, this.#closing.signal);
  }

  /**
   * Notes an owner that has made no call. If the server hasn't heard from it after a time, recovery waits. After an
   * outage, recovery would otherwise take the operation over before its owner can say that no call left.
   */
  beginUnheard(owner: object, afterMs: number): void {
    this.#unheard.set(owner, { watch: new Stopwatch(), afterMs });
  }

  /** A reclaimed task can have lost its lease already, so recovery must go on waiting without a gap. */
  passUnheard(request: object, owner: object): void {
    const entry = this.#unheard.get(request);
    if (entry) this.#unheard.set(owner, entry);
    this.endUnheard(request);
  }

  endUnheard(owner: object): void {
    this.#unheard.delete(owner);
  }

  hasUnheard(): boolean {
    return [...this.#unheard.values()].some(({ watch, afterMs }) => watch.elapsed() > afterMs);
  }

  warn(message: string): void {
    try {
      (this.#listeners.logger ?? console).warn(`pawl: ${message}`);
    } catch {
      // A broken log must not keep an outcome from being reported.
    }
  }

  /** Reports an error of a program's function. Its message can have details, so only onError gets that. */
  tell(what: string, error: unknown, call: Call): void {
    this.warn(`operation ${call.key}: ${what} ${describe(error)}`);
    const telling = async () => this.#listeners.onError?.(error, call);
    telling().catch((failure) => this.warn(`onError threw ${describe(failure)}`));
  }

  /** Ends all waits and searches, and waits for running calls and their reports. */
  async close(patienceMs: number): Promise<void> {
    this.#closing.abort();
    const watch = new Stopwatch();
    while (this.#running.size > 0 && watch.elapsed() < patienceMs) {
      await atMost(patienceMs - watch.elapsed(), Promise.all(this.#running));
    }
    if (this.#running.size > 0) this.warn(`${this.#running.size} calls still run; recovery ends them`);
    else this.server.close();
  }
}

/** Waits for work, but no longer than a time. */
export async function atMost(ms: number, work: Promise<unknown>): Promise<void> {
  const timer = new AbortController();
  try {
    await Promise.race([work, sleep(ms, timer.signal)]);
  } finally {
    timer.abort();
  }
}

/** Returns the type of an error and where it arose, without its message. */
function describe(error: unknown): string {
  const { stack, message } = Object(error);
  if (typeof stack !== "string" || typeof message !== "string" || !stack.includes(message)) return typeName(error);
  const places = stack.slice(stack.indexOf(message) + message.length).match(/^ {4}at .*/gm) ?? [];
  return [typeName(error), ...places].join("\n");
}
