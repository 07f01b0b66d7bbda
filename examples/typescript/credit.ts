// Applies an approved credit once, even if this program is killed while it does so.
//
// node credit.js approve ticket-42 A-1187 250.00 15m
// node credit.js apply ticket-42
// node credit.js recover
// node credit.js status ticket-42
import { randomUUID } from "node:crypto";
import { existsSync, writeFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import createClient from "openapi-fetch";
import type { components, paths } from "./pawl.js";

type Task = components["schemas"]["Task"];
type Outcome = components["schemas"]["TaskReport"]["outcome"];

const alice = { principal: "alice" }; // the agent who applies credits
const bob = { principal: "bob" }; // the supervisor who approves them
const pawl = createClient<paths>({
  baseUrl: process.env.PAWL_SERVER,
  headers: { Authorization: `Bearer ${process.env.PAWL_TOKEN}` },
  fetch: send,
});

/** Sends a request until the server answers it. No repeated request starts an action twice. */
async function send(request: Request): Promise<Response> {
  for (;;) {
    try {
      const response = await fetch(request.clone());
      if (![429, 502, 503, 504].includes(response.status)) return response;
    } catch (error) {
      console.error("no response:", error);
    }
    await sleep(1000);
  }
}

async function approve(id: string, account: string, amount: string, lifetime: string) {
  const intent = { kind: "credit.create", details: { account, amount } };
  const { data, error } = await pawl.POST("/v1/grants", { body: { id, caller: bob, for: alice, intent, lifetime } });
  return data ?? error;
}

async function apply(grant: string) {
  const asked = performance.now();
  const params = { header: { "Pawl-Attempt": randomUUID() } }; // if a response is lost, send gets the same task again
  const { data, error } = await pawl.POST("/v1/tasks", { params, body: { under: { grant }, caller: alice } });
  return data ? perform(data, asked) : (error.operation ?? error);
}

/** Calls billing, if that is still allowed, and reports the outcome. */
async function perform({ operation, task }: Task, asked: number) {
  while (performance.now() - asked >= (task.call_within_ms ?? 0)) {
    asked = performance.now();
    const params = { path: { id: operation.id } };
    const { data } = await pawl.POST("/v1/tasks/{id}/confirm", { params, body: { token: task.token } });
    if (!data) return report(operation.id, task.token, { status: "not_sent", reason: "the permission came too late" });
    task = data.task;
  }
  return report(operation.id, task.token, { status: "succeeded", result: await createCredit(operation.id, task.intent.details) });
}

async function report(id: string, token: string, outcome: Outcome) {
  const { data, error } = await pawl.POST("/v1/tasks/{id}/report", { params: { path: { id } }, body: { token, outcome } });
  return data ?? error;
}

/** Takes over one credit whose program died, and finishes it. */
async function recover() {
  let stalled: Task | undefined;
  while (!stalled) {
    const { data, error } = await pawl.POST("/v1/tasks/recover", { body: { kinds: ["credit.create"], limit: 1 } });
    if (error) return error;
    stalled = data.tasks[0];
    if (!stalled) await sleep(1000);
  }
  const { id } = stalled.operation;
  const { token } = stalled.task;
  if (!stalled.task.may_have_been_called) return perform(stalled, performance.now());
  const result = findCredit(id);
  if (result) return report(id, token, { status: "succeeded", result });
  return report(id, token, { status: "needs_reconciliation", reason: "billing has no such credit, but it may still arrive" });
}

async function status(grant: string) {
  const { data, error } = await pawl.POST("/v1/status", { body: { under: { grant }, caller: alice } });
  return data ?? error;
}

/** Stands for your billing provider, which is slow today. It keeps each credit in a file. */
async function createCredit(key: string, credit: object) {
  writeFileSync(`credit-${key}.json`, JSON.stringify(credit));
  await sleep(10_000);
  return `cr_${key.slice(0, 8)}`;
}

/** Asks the provider whether it has a credit with this idempotency key. */
function findCredit(key: string) {
  return existsSync(`credit-${key}.json`) ? `cr_${key.slice(0, 8)}` : undefined;
}

const commands: Record<string, (...args: string[]) => Promise<unknown>> = { approve, apply, recover, status };
const [, , command, ...args] = process.argv;
console.log(JSON.stringify(await commands[command](...args)));
