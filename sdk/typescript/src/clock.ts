// Measures time, and spaces repetitions.

import { setTimeout } from "node:timers/promises";

/** Measures milliseconds, including those in which the machine was suspended. */
export class Stopwatch {
  readonly #monotonic = performance.now();
  readonly #wall = Date.now();

  elapsed(): number {
    // The monotonic clock stops while the machine is suspended, and the wall clock can step back.
    return Math.max(performance.now() - this.#monotonic, Date.now() - this.#wall);
  }
}

/** Returns pauses that double up to a limit. */
export class Backoff {
  #next: number;
  readonly #longest: number;

  constructor(first = 100, longest = 2000) {
    this.#next = first;
    this.#longest = longest;
  }

  next(): number {
    const pause = this.#next;
    this.#next = Math.min(pause * 2, this.#longest);
    return pause;
  }
}

/** Pauses, and returns false if the signal aborts. */
export function sleep(ms: number, signal?: AbortSignal): Promise<boolean> {
  return setTimeout(Math.max(ms, 0), true, { signal }).catch(() => false);
}
