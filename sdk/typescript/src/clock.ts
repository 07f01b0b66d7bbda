// A stopwatch for deadlines, and backoff for retries.

import { timers } from "./builtins.js";

/** Measures elapsed milliseconds, including time during which the machine was suspended. */
export class Stopwatch {
  readonly #monotonic = performance.now();
  readonly #wall = Date.now();

  elapsed(): number {
    // The monotonic clock stops while the machine is suspended, and the wall clock can step back.
    return Math.max(performance.now() - this.#monotonic, Date.now() - this.#wall);
  }
}

/** Exponential backoff: each delay, in milliseconds, is twice the previous one, up to a maximum. */
export class Backoff {
  #next: number;
  readonly #maximum: number;

  constructor(first = 100, maximum = 2000) {
    this.#next = first;
    this.#maximum = maximum;
  }

  next(): number {
    const delay = this.#next;
    this.#next = Math.min(delay * 2, this.#maximum);
    return delay;
  }
}

/** Sleeps, and returns true. If the signal aborts, it returns false immediately. */
export function sleep(ms: number, signal?: AbortSignal): Promise<boolean> {
  return timers.setTimeout(Math.max(ms, 0), true, { signal }).catch(() => false);
}
