// One call of ask, once, status, or withdraw. It runs apart from its caller, who can leave at any time.

import { randomUUID } from "node:crypto";
import { Backoff, Stopwatch } from "./clock.js";
import { asProblem, Invalid, Problem, publicError, Unavailable } from "./errors.js";
import type { Kind } from "./handler.js";
import type { Headers, Response } from "./http.js";
import type { Details } from "./json.js";
import { Owner } from "./owner.js";
import {
  isSettled,
  type Operation,
  ofOperation,
  ofReview,
  type Result,
  type Review,
  refused,
  waiting,
  wasGivenBack,
} from "./result.js";
import type { Session } from "./session.js";
import { grantOrReview, isOperation, isReview, isTask, type Shape } from "./shapes.js";
import { Task, type TaskBody } from "./task.js";

const reclaim = "/v1/tasks/reclaim";
const longestPollMs = 20_000; // many proxies give up after 30 seconds
const latestArrivalMs = 31_000; // of an admission whose response was lost; the server's default lease
const callWindowMs = 600_000; // the server's default

export interface RequestOptions {
  /** The person for whom the program acts, which needs the right on_behalf. With null, it is the token's own. */
  user?: string | null;
  /** The user's tenant. */
  tenant?: string;
  /** How long the call waits for people, and for an action that runs elsewhere. The default is not to wait. */
  waitMs?: number;
  /** Ends the caller's wait. An action that has started goes on, and its outcome is recorded. */
  signal?: AbortSignal;
}

export class Request {
  readonly #session: Session;
  readonly #kind: Kind;
  readonly #id: string;
  readonly #caller: { principal: string; tenant?: string } | undefined;
  readonly #signal: AbortSignal | undefined;
  readonly #waitMs: number;
  readonly #watch = new Stopwatch();
  #resolve: (result: Result | undefined) => void = () => {};
  #reject: (error: unknown) => void = () => {};
  #hasLeft = false; // the caller has its response, or doesn't want it
  #awaitsOutcome = false;
  #exists = false; // the server has the request or its operation, so the action may run whatever fails next

  constructor(session: Session, kind: Kind, id: string, { user, tenant, waitMs = 0, signal }: RequestOptions) {
    checkName("the ID", id);
    if (user !== undefined && user !== null) {
      checkName("the user", user);
      this.#caller = { principal: user, tenant };
    }
    if (tenant !== undefined) {
      checkName("the tenant", tenant);
      if (!this.#caller) throw new Invalid("a tenant needs a user; without one, both are those of the token");
    }
    if (!(waitMs >= 0)) throw new Invalid("waitMs must be zero or more");
    signal?.throwIfAborted();
    this.#session = session;
    this.#kind = kind;
    this.#id = id;
    this.#signal = signal;
    this.#waitMs = waitMs;
  }

  /** Takes steps, and returns their first response. They can go on after that. */
  async run(steps: () => Promise<void>): Promise<Result | undefined> {
    const leave = () => this.#reject(this.#signal?.reason);
    this.#signal?.addEventListener("abort", leave);
    try {
      return await new Promise((resolve, reject) => {
        this.#resolve = resolve;
        this.#reject = reject;
        this.#start(steps());
      });
    } finally {
      this.#hasLeft = true;
      this.#signal?.removeEventListener("abort", leave);
    }
  }

  #start(work: Promise<void>): void {
    const fail = (error: unknown) => {
      const reported = this.#exists && error instanceof Problem ? error.keepUncertain() : error;
      this.#reject(publicError(reported));
    };
    this.#session.track(work.catch(fail));
  }

  async ask(details: Details, why: string | undefined): Promise<void> {
    const { server } = this.#session;
    const question = { id: this.#id, intent: { kind: this.#kind.name, details }, why, caller: this.#caller };
    try {
      for (;;) {
        const { body } = await server.send<Review>("/v1/approvals", question, { shape: grantOrReview(this.#id) });
        this.#exists = true;
        if (!isReview(body)) break;
        const path = `/v1/approvals/${body.operation_id}`;
        const review = await this.#poll<Review>(path, isReview, (r) => r.status !== "waiting");
        // Asking again would renew an expired request.
        if (!review || review.status === "expired") return this.#resolve(ofReview(review ?? body, server.url));
      }
    } catch (error) {
      const problem = asProblem(error);
      if (problem.reason !== "revoked" && !problem.is("expired")) throw problem;
      return this.#resolve(refused(problem.message));
    }
    // With the intent, the server needn't read it from the grant.
    await this.#execute({ under: { grant: this.#id }, intent: question.intent, caller: this.#caller });
  }

  once(details: Details): Promise<void> {
    const intent = { kind: this.#kind.name, details };
    return this.#execute({ under: { key: this.#id }, intent, caller: this.#caller });
  }

  async status(): Promise<void> {
    const review = await this.#findReview();
    if (review) {
      const read = (body: Review) => ofReview(body, this.#session.server.url);
      return this.#awaitOutcome(`/v1/approvals/${review.operation_id}`, isReview, read(review), read);
    }
    const request = { under: { key: this.#id }, caller: this.#caller };
    const operation = await this.#find<Operation>("/v1/status", isOperation, request);
    if (operation) this.#respond(operation);
    else this.#resolve(undefined);
  }

  async withdraw(why: string | undefined): Promise<void> {
    const { server } = this.#session;
    if (!(await this.#findReview())) {
      throw new Invalid(`this user has no request of the kind ${this.#kind.name} with this ID`);
    }
    try {
      const withdrawal = { id: this.#id, why, caller: this.#caller };
      const { body } = await server.send<Review>("/v1/withdrawals", withdrawal, { shape: isReview });
      this.#resolve(ofReview(body, server.url));
    } catch (error) {
      if (asProblem(error).reason !== "used") throw error;
      this.#exists = true;
      await this.status();
    }
  }

  #findReview(): Promise<Review | undefined> {
    const name = encodeURIComponent(this.#id).replaceAll(".", "%2E"); // no ID becomes another path
    return this.#find(`/v1/approvals/${name}`, isReview);
  }

  /** Returns a request or an operation, if it exists and is of this kind. */
  async #find<Body extends Operation>(path: string, shape: Shape, request?: object): Promise<Body | undefined> {
    try {
      const how = { shape, headers: request ? {} : this.#naming(), readOnly: true };
      const { body } = await this.#session.server.send<Body>(path, request, how);
      return body.kind === this.#kind.name ? body : undefined;
    } catch (error) {
      if (asProblem(error).is("not-found")) return undefined;
      throw error;
    }
  }

  /** Returns the headers that name the user in a GET. */
  #naming(): Headers {
    const headers: Headers = {};
    if (this.#caller) headers["Pawl-Principal"] = encodeURIComponent(this.#caller.principal);
    if (this.#caller?.tenant) headers["Pawl-Tenant"] = encodeURIComponent(this.#caller.tenant);
    return headers;
  }

  async #execute(request: object): Promise<void> {
    if (this.#hasLeft) return;
    // An older server can't return a task again after a lost response. So an action that can't find out an outcome
    // asks for its permission separately.
    let start = Boolean(this.#kind.handler.find || this.#kind.handler.idempotent);
    let response: Response<TaskBody> | undefined;
    try {
      response = await this.#admit({ ...request, start });
    } catch (error) {
      this.#session.endUnheard(this);
      const problem = asProblem(error);
      if (problem.operation) return this.#respond(problem.operation); // an earlier request started it
      if (problem.reason === "revoked") return this.#resolve(refused(problem.message));
      // The next ask ends the request for good, or finds its operation.
      if (problem.is("expired")) return this.#resolve(waiting("the approval has just expired"));
      throw problem;
    }
    while (response) {
      const task = new Task(response.body, response.watch);
      const owner = new Owner(this.#session, this.#kind, task, start, (operation) => this.#respond(operation));
      this.#respond(await owner.run(this));
      response = owner.gaveBack ? await this.#retake(request) : undefined;
      start = false;
    }
  }

  async #admit(request: object): Promise<Response<TaskBody>> {
    const headers = { "Pawl-Attempt": randomUUID() };
    let lost: Problem;
    try {
      return await this.#session.server.send("/v1/tasks", request, { shape: isTask, headers, afterLoss: reclaim });
    } catch (error) {
      lost = asProblem(error);
      if (!lost.mayHaveWritten) throw lost;
    }
    const text = "the server didn't confirm the action, and it can still run; repeat the call with the same ID";
    this.#reject(new Unavailable(`${text}: ${lost.message}`));
    this.#session.beginUnheard(this, 0); // the attempt has been repeated for seconds already
    return this.#reclaim(request, headers, lost);
  }

  /** Looks for the task of a lost attempt, until the admission can't arrive any more. It starts nothing new. */
  async #reclaim(request: object, headers: Headers, lost: Problem): Promise<Response<TaskBody>> {
    const pauses = new Backoff(50, 1000);
    const watch = new Stopwatch();
    do {
      const last = watch.elapsed() > latestArrivalMs;
      try {
        return await this.#session.server.send(reclaim, request, { shape: isTask, headers, once: true });
      } catch (error) {
        const problem = asProblem(error);
        if (problem.isVerdict && !problem.is("not-found")) throw problem;
        if (!problem.temporary) {
          this.#session.endUnheard(this); // this can last, and recovery must go on
          if (last) break;
        }
      }
    } while (await this.#session.sleep(pauses.next()));
    throw lost;
  }

  /** Gets a task again that this request gave back, because no worker may be there to perform it. */
  async #retake(request: object): Promise<Response<TaskBody> | undefined> {
    const pauses = new Backoff(1000, 30_000);
    const watch = new Stopwatch();
    while (watch.elapsed() < callWindowMs && (await this.#session.sleep(pauses.next()))) {
      try {
        return await this.#session.server.send("/v1/tasks", { ...request, start: false }, { shape: isTask });
      } catch (error) {
        const problem = asProblem(error);
        const notDue = problem.operation && wasGivenBack(problem.operation);
        if (problem.isVerdict && !notDue) break;
      }
    }
    return undefined;
  }

  /** Tells the caller about an operation, after the wait that the caller asked for. The owner can go on meanwhile. */
  #respond(operation: Operation): void {
    const result = ofOperation(operation);
    if (isSettled(result)) {
      this.#resolve(result);
    } else if (!this.#awaitsOutcome) {
      this.#awaitsOutcome = true;
      this.#start(this.#awaitOutcome(`/v1/operations/${operation.id}`, isOperation, result, ofOperation));
    }
  }

  async #awaitOutcome<Body>(path: string, shape: Shape, result: Result, read: (body: Body) => Result): Promise<void> {
    let latest = result;
    const isOver = (body: Body) => {
      latest = read(body);
      return isSettled(latest);
    };
    if (!isSettled(latest)) await this.#poll(path, shape, isOver);
    this.#resolve(latest);
  }

  /** Returns how much longer the caller waits. */
  #leftMs(): number {
    return this.#hasLeft ? 0 : this.#waitMs - this.#watch.elapsed();
  }

  /** Returns a body for which isOver is true, or undefined when the caller's wait is over. */
  async #poll<Body>(path: string, shape: Shape, isOver: (body: Body) => boolean): Promise<Body | undefined> {
    this.#exists = true;
    const pauses = new Backoff(50, 1000);
    let holds = true;
    while (this.#leftMs() > 0 && (await this.#session.sleep(Math.min(pauses.next(), this.#leftMs())))) {
      const waitMs = holds ? Math.max(Math.floor(Math.min(this.#leftMs(), longestPollMs)), 0) : 0;
      const query = waitMs ? `?wait=${waitMs}ms` : "";
      try {
        const how = { shape, headers: this.#naming(), once: true, waitMs };
        const { body } = await this.#session.server.send<Body>(path + query, undefined, how);
        if (isOver(body)) return body;
      } catch (error) {
        const problem = asProblem(error);
        if (problem.is("refused") || (problem.isVerdict && !query)) throw problem; // a rejected token stays rejected
        // An outage doesn't end the wait. An older server refuses the parameter.
        holds &&= !problem.isVerdict;
        await this.#session.sleep(Math.min(problem.retryAfterMs, this.#leftMs()));
      }
    }
    return undefined;
  }
}

function checkName(what: string, name: unknown): void {
  if (typeof name !== "string" || name === "" || Buffer.byteLength(name) > 255 || /\p{Cs}/u.test(name)) {
    throw new Invalid(`${what} must be a string with 1 to 255 bytes of UTF-8`);
  }
}
