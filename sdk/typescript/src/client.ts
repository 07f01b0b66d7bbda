// The client and its actions.

import type { SecureContextOptions } from "node:tls";
import { Invalid, Misconfigured, publicError } from "./errors.js";
import { defaultTimeoutMs, type Handler, Kind } from "./handler.js";
import { Address } from "./http.js";
import { copyDetails } from "./json.js";
import { leaseWithoutCallMs } from "./owner.js";
import { Recovery } from "./recovery.js";
import { Request, type RequestOptions } from "./request.js";
import type { Result } from "./result.js";
import { type Listeners, Session } from "./session.js";

export type { RequestOptions };

export interface Options extends Listeners {
  /** The server's URL. The default is the variable PAWL_SERVER. */
  server?: string;
  /** The default is the variable PAWL_TOKEN. */
  token?: string;
  /** For a private certificate authority or a client certificate. */
  tls?: SecureContextOptions;
}

export interface AskOptions extends RequestOptions {
  user: string | null;
  /** For the people who answer. */
  why?: string;
}

export type WithdrawOptions = Omit<AskOptions, "waitMs">;

/**
 * One kind of action, with the details D and the result V. An ID names one action, such as "refund-17". However often
 * you repeat a call with it, the action happens once.
 */
export interface Action<D, V> {
  /** Asks for approval, and performs the action if it is approved. */
  ask(id: string, details: D, options: AskOptions): Promise<Result<V>>;
  /** Performs the action once for this ID and user, without approval. It is for kinds without a rule. */
  once(id: string, details: D, options?: RequestOptions): Promise<Result<V>>;
  /** Returns the state of an earlier ask or once, and starts nothing. It is undefined if the server knows neither. */
  status(id: string, options?: RequestOptions): Promise<Result<V> | undefined>;
  /** Ends the user's own request. If the status is "refused", nothing ran. Otherwise, the action had started. */
  withdraw(id: string, options: WithdrawOptions): Promise<Result<V>>;
}

/** A client of one Pawl server. Create one for your program. */
export class Pawl {
  readonly #address: Address;
  readonly #listeners: Listeners;
  readonly #kinds = new Map<string, Kind>();
  #session: Session;
  #closed: Promise<unknown> = Promise.resolve();

  /** Sends nothing. Throws Misconfigured if the URL or the token is invalid. */
  constructor(options: Options = {}) {
    const { server = process.env.PAWL_SERVER ?? "", token = process.env.PAWL_TOKEN ?? "" } = options;
    this.#address = new Address(server.trim(), token.trim(), options.tls);
    this.#listeners = { onError: options.onError, logger: options.logger };
    this.#session = new Session(this.#address, this.#listeners);
  }

  /** Registers the functions that perform one kind of action, such as "refund.create". */
  action<D extends object, V>(name: string, handler: Handler<D, V>): Action<D, V> {
    if (this.#kinds.has(name)) throw new Misconfigured(`two actions have the kind ${name}; register one`);
    const kind = new Kind(name, handler as Handler<unknown, unknown>);
    this.#kinds.set(name, kind);
    if (this.#session.hasWorker) this.#keep(kind);
    const run = (id: string, options: RequestOptions, steps: (request: Request) => Promise<void>) => {
      const request = new Request(this.#session, kind, id, options);
      return request.run(() => steps(request)) as Promise<Result<V>>;
    };
    return {
      ask: async (id, details, options) =>
        run(id, withUser(options), (request) => request.ask(copyDetails(details), options.why)),
      once: async (id, details, options = {}) => run(id, options, (request) => request.once(copyDetails(details))),
      status: async (id, options = {}) => run(id, options, (request) => request.status()),
      withdraw: async (id, options) => run(id, withUser(options), (request) => request.withdraw(options.why)),
    };
  }

  /**
   * Starts approved actions and finishes those of dead processes, in the background, until close. The token needs the
   * rights execute and on_behalf.
   */
  worker(): void {
    if (this.#session.hasWorker) return;
    this.#session.hasWorker = true;
    for (const kind of this.#kinds.values()) this.#keep(kind);
  }

  /** Runs a worker until SIGINT or SIGTERM, and then closes the client. A second signal has its usual effect. */
  async work(): Promise<void> {
    this.worker();
    await new Promise<void>((resolve) => {
      const stop = () => {
        process.off("SIGINT", stop).off("SIGTERM", stop);
        resolve();
      };
      process.on("SIGINT", stop).on("SIGTERM", stop);
    });
    await this.close();
  }

  /** Does a worker's job once, for a scheduler. Returns the number of operations that it worked on. */
  async recover(): Promise<number> {
    const passes = [...this.#kinds.values()].map((kind) => new Recovery(this.#session, kind).runOnce());
    const all = Promise.allSettled(passes);
    this.#session.track(all);
    let count = 0;
    for (const pass of await all) {
      if (pass.status === "rejected") throw publicError(pass.reason);
      count += pass.value;
    }
    return count;
  }

  /**
   * Stops the worker, and waits until running calls have ended and are reported, at most for one lease. You can use the
   * client again afterward.
   */
  async close(): Promise<void> {
    const timeoutMs = Math.max(defaultTimeoutMs, ...[...this.#kinds.values()].map((kind) => kind.timeoutMs));
    const session = this.#session;
    this.#session = new Session(this.#address, this.#listeners);
    this.#closed = Promise.all([this.#closed, session.close(leaseWithoutCallMs + 2 * timeoutMs)]);
    await this.#closed;
  }

  #keep(kind: Kind): void {
    this.#session.track(new Recovery(this.#session, kind).keep());
  }
}

/** A forgotten user must not become the token's own, who could then approve the request. */
function withUser<O extends RequestOptions>(options: O): O {
  if (options?.user === undefined) throw new Invalid("name the user, or pass null for the token's own");
  return options;
}
