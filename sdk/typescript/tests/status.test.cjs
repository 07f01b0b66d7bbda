// How status compares details.

const assert = require("node:assert/strict");
const { test } = require("node:test");
const { Reused } = require("pawl-client");
const { declared, setUp } = require("./support.cjs");

const user = "alice";
const details = { order: "17", lines: [1] };
const others = [{}, { ...details, order: "18" }, { ...details, lines: [true] }, { ...details, note: null }];

async function check(refund, id, want) {
  const result = await refund.status(id, { details: { lines: [1], order: "17" }, user });
  assert.equal(result.reason ?? result.status, want);
  for (const other of others) {
    await assert.rejects(refund.status(id, { details: other, user }), Reused);
    assert.equal(await refund.status(id, { details: other, user: "dave" }), undefined);
  }
}

test("a request's details are compared in each state", async (t) => {
  const { refund, server, transactions } = await setUp(t);
  for (const [id, end] of Object.entries({
    approval_pending: () => {},
    denied: (id) => server.deny(id),
    withdrawn: (id) => refund.withdraw(id, { user }),
    done: (id) => server.approve(id),
  })) {
    await refund.ask(id, details, { user });
    await end(id);
    await check(refund, id, id);
  }
  assert.equal(transactions.length, 1);
});

test("a key's details are compared in each state", async (t) => {
  const { refund, server } = await setUp(t, {});
  await refund.once("paid", details, { user, check: false });
  await check(refund, "paid", "done");
  await server.losingOutcomes(() => refund.once("lost", details, { user, check: false }));
  await check(refund, "lost", "needs_reconciliation");
  await server.resolve("lost", { succeeded: false });
  await check(refund, "lost", "failed");
});

test("an unknown ID and another kind have no status", async (t) => {
  const { pawl, refund, transactions } = await setUp(t, {});
  await pawl.action("receipt.send", { ...declared, perform() {} }).once("other kind", {}, { user, check: false });
  for (const id of ["unknown", "other kind"]) assert.equal(await refund.status(id, { details, user }), undefined);
  assert.deepEqual(transactions, []);
});
