// Runs the queue guide's pg-boss job, which languages_test.go extracts as job.ts.

import assert from "node:assert/strict";
import { setTimeout } from "node:timers/promises";
import { TemporaryServer } from "pawl-client/testing";
import { PgBoss } from "pg-boss";
import { workOnRefunds } from "./job.js";
import { calls, pawl, receipt, refund, refunded } from "./shop.js";

const server = await TemporaryServer.start(pawl, { config: process.env.KINDS_FILE });
const boss = await new PgBoss(process.env.DSN ?? "").start();
pawl.worker();
await workOnRefunds(boss);

/** Lets each job's delay pass, until the condition holds. */
async function workUntil(holds: () => Promise<boolean>): Promise<void> {
  while (!(await holds())) {
    await boss.getDb().executeSql("UPDATE pgboss.job SET start_after = now() WHERE state < 'active'", []);
    await setTimeout(100);
  }
}

async function isQueueEmpty(): Promise<boolean> {
  const jobs = await boss.findJobs("refunds");
  return jobs.every((job) => job.state === "completed");
}

const send = (order: string) => boss.send("refunds", { order, amount: "25.00" });
for (const order of ["paid", "stolen", "poor", "unwanted", "lost"]) await send(order);
await workUntil(async () => (await refund.status("refund-lost"))?.reason === "needs_reconciliation");
await server.resolve("refund-lost", { succeeded: false, noEffect: true });
await workUntil(isQueueEmpty);
await send("poor"); // a redelivery of the first job
await workUntil(isQueueEmpty);

assert.deepEqual([...new Set(refunded)].sort(), ["lost", "paid", "poor"]);
const receipts = ["receipt for lost", "receipt for paid", "receipt for poor"];
assert.deepEqual(calls.sort(), ["lost", "lost", "paid", "poor", "poor", ...receipts, "stolen", "unwanted"]);
assert.equal((await receipt.status("receipt-paid"))?.status, "maybe_done");
await boss.stop();
await server.close();
