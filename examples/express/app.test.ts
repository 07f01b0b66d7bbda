import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer, type RequestListener } from "node:http";
import type { AddressInfo } from "node:net";
import { type TestContext, test } from "node:test";
import { TemporaryServer } from "pawl-client/testing";

process.env.SHOP_DB = ":memory:"; // before records.ts opens the database
const { app, pawl, refund } = await import("./app.js");
const { db, saveClick, submitWithinMs, updateDueRows } = await import("./records.js");

const approvals = [{ kind: "refund.create", role: "lead", up_to: "500.00 USD" }];

async function listen(t: TestContext, listener: RequestListener): Promise<string> {
  const server = createServer(listener).listen(0, "127.0.0.1");
  t.after(() => server.close());
  await once(server, "listening");
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

async function startPawl(t: TestContext): Promise<TemporaryServer> {
  const server = await TemporaryServer.start(pawl, { approvals });
  t.after(() => server.close());
  return server;
}

async function setUp(t: TestContext) {
  db.exec("DELETE FROM refunds; DELETE FROM orders");
  const provider = t.mock.fn<RequestListener>((_, response) => {
    response.writeHead(201).end(JSON.stringify({ id: "re_1", status: "succeeded" }));
  });
  process.env.BILLING_URL = await listen(t, provider);
  const url = `${await listen(t, app)}/orders/17/refund`;
  const headers = { "X-User": "alice", "Content-Type": "application/json", Connection: "close" };
  const click = async (amount = "40.00") =>
    (await fetch(url, { method: "POST", headers, body: JSON.stringify({ amount }) })).status;
  return { server: await startPawl(t), provider, click };
}

/** Runs the loop once, and returns the refund's status and the order's refunded amount. */
async function readRecords(): Promise<unknown> {
  await updateDueRows(refund, Date.now() + 300_000);
  return db.prepare("SELECT status, refunded FROM refunds JOIN orders ON orders.id = order_id").raw().get();
}

test("an approval marks the order", async (t) => {
  const { server, click } = await setUp(t);
  assert.equal(await click(), 202);
  assert.equal((await server.approve("refund-17")).status, "done");
  assert.deepEqual(await readRecords(), ["done", "40.00"]);
});

test("a denial ends the row", async (t) => {
  const { server, provider, click } = await setUp(t);
  await click();
  await server.deny("refund-17");
  assert.deepEqual(await readRecords(), ["refused", null]);
  assert.equal(provider.mock.callCount(), 0);
});

test("a resolution marks the order", async (t) => {
  const { server, provider, click } = await setUp(t);
  await click();
  await server.losingOutcomes(() => server.approve("refund-17"));
  await server.resolve("refund-17", { succeeded: true, value: "re_1" });
  assert.deepEqual(await readRecords(), ["done", "40.00"]);
  assert.equal(provider.mock.callCount(), 1);
});

test("a row that Pawl has lost isn't submitted again", async (t) => {
  const { server, click } = await setUp(t);
  await click();
  await server.close();
  await startPawl(t); // as after a restore
  assert.deepEqual(await readRecords(), ["flagged", null]);
  assert.equal(await click(), 409);
  assert.equal(await refund.status("refund-17", { user: "alice" }), undefined);
});

test("a failed row survives a purge, and is read less often", async (t) => {
  await setUp(t);
  saveClick("refund-17", "17", "40.00", "alice");
  db.exec("UPDATE refunds SET status = 'refused', reason = 'failed', created_at = created_at - 86400000");
  assert.deepEqual(await readRecords(), ["refused", null]);
  assert.equal(await refund.status("refund-17", { user: "alice" }), undefined);
  assert.ok(db.prepare("SELECT id FROM refunds WHERE check_at > ?").get(Date.now() + 3600_000));
});

test("a late success marks only an order without a refund", async (t) => {
  const { server, click } = await setUp(t);
  await click();
  await server.approve("refund-17");
  const fail = "UPDATE refunds SET status = 'refused', reason = 'failed', check_at = 0"; // Pawl's first report
  db.exec(fail);
  assert.deepEqual(await readRecords(), ["done", "40.00"]);
  db.exec(`${fail}; UPDATE orders SET refunded = '25.00'`);
  assert.deepEqual(await readRecords(), ["flagged", "25.00"]);
});

test("a rejected click can be replaced", async (t) => {
  const { server, click } = await setUp(t);
  assert.equal(await click("4000.00"), 422);
  assert.deepEqual(await readRecords(), ["rejected", null]);
  assert.equal(await click("40.00"), 202);
  await server.approve("refund-17");
  assert.deepEqual(await readRecords(), ["done", "40.00"]);
});

test("a request with another amount doesn't mark the order", async (t) => {
  const { server, click } = await setUp(t);
  await click("400.00");
  db.exec("DELETE FROM refunds"); // as after a restore of the shop's database
  await server.approve("refund-17");
  assert.deepEqual([await click("40.00"), await click("40.00")], [409, 409]);
  assert.deepEqual(await readRecords(), ["flagged", null]);
});

test("an old row isn't submitted", async (t) => {
  await setUp(t);
  saveClick("refund-17", "17", "40.00", "alice");
  db.prepare("UPDATE refunds SET created_at = created_at - ?").run(submitWithinMs);
  assert.deepEqual(await readRecords(), ["flagged", null]);
});

test("an error in one row doesn't stop the others", async (t) => {
  const { server } = await setUp(t);
  saveClick("x".repeat(300), "16", "40.00", "alice");
  saveClick("refund-17", "17", "40.00", "alice");
  await updateDueRows(refund, Date.now());
  assert.equal((await server.deny("refund-17")).reason, "denied");
});
