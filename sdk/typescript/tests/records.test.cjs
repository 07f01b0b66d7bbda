// How the status in a provider's record is checked, if the action has no outcome function.

const assert = require("node:assert/strict");
const { randomUUID } = require("node:crypto");
const { test } = require("node:test");
const { Found, Invalid } = require("pawl-client");
const { action, alice, testdata, useServer } = require("./support.cjs");

useServer();

test("only a refund's status is an error", () => {
  const { checkStatus } = require("../dist/record.js");
  for (const [name, record, want] of require(testdata("records.json"))) {
    const warnings = [];
    const session = { warn: (text) => warnings.push(text) };
    const check = () => checkStatus(session, { name, warnedStatuses: new Set() }, {}, record);
    if (want === "error") assert.throws(check, /outcome option/, name);
    else check();
    assert.equal(warnings.length, want === "warning" ? 1 : 0, name);
  }
});

test("a failed refund of any type isn't a success", () => {
  const { checkStatus, readRecords } = require("../dist/record.js");
  const types = [
    (fields) => Object.create(fields),
    (fields) => ({ toJSON: () => fields }),
    (fields) => ({ ...fields, toJSON: () => "re_1" }),
    (fields) => ({ ...fields, [Symbol.toStringTag]: "Refund" }),
    (fields) => ({ refund: { toJSON: assert.fail }, ...fields }),
    (fields) => new Map(Object.entries(fields)),
  ];
  for (const create of types) {
    const refund = create({ status: "failed" });
    for (const value of [refund, { refund }, create({ refund })]) {
      const [record] = readRecords(value, "", { strict: false });
      const check = () => checkStatus({}, { name: "refund.create" }, {}, record);
      assert.throws(check, Invalid, String(create));
      assert.throws(check, /status failed/, String(create));
    }
  }
});

test("the status check doesn't consume the result", async (t) => {
  const items = [1, 2].values();
  const list = action(t, () => ({ toJSON: () => ({ items: [...items] }) }));
  assert.deepEqual((await list.once(randomUUID(), {}, alice)).value, { items: [1, 2] });
});

function lookUpRecord(name, record) {
  const { lookUp } = require("../dist/task.js");
  const handler = { find: () => record };
  const kind = { name, timeoutMs: 1000, warnedStatuses: new Set(), handler, describeMisfit() {} };
  const task = { timeLeftMs: () => 1000, terms: { caller: {}, intent: { details: { amount: 5 } } } };
  return lookUp({ warn() {} }, kind, task);
}

test("the status check doesn't consume what find returned", async () => {
  const lazy = (items = [1, 2].values()) => ({ toJSON: () => ({ items: [...items] }) });
  const { outcome, details } = await lookUpRecord("refund.create", { amount: lazy(), refund: lazy() });
  assert.deepEqual(details, { amount: { items: [1, 2] } });
  assert.deepEqual(JSON.parse(outcome.result).refund, { items: [1, 2] });
});

test("find checks the encoded status before the details", async () => {
  for (const record of [{ amount: 5, status: { toJSON: () => "failed" } }, { status: "failed" }]) {
    const { outcome } = await lookUpRecord("refund.create", record);
    assert.equal(outcome.status, "error");
    assert.match(outcome.reason, /status failed/);
  }
});

test("all advice to return a Found asks for outcome", async () => {
  for (const record of [{ id: "re_1" }, "re_1"]) {
    const { outcome } = await lookUpRecord("refund.create", record);
    assert.match(outcome.reason, /a Found.*outcome option.*failed or pending record counts as done/);
  }
});

test("a lookup fails if a refund's status is unreadable", async () => {
  const throwing = (name, fields) => Object.defineProperty({ amount: 5, ...fields }, name, { get: assert.fail });
  for (const record of [
    throwing("status"),
    throwing("state"),
    throwing("status", { toJSON: () => ({ status: null }) }),
    { amount: 5, toJSON: assert.fail },
    { amount: 5, refund: { toJSON: assert.fail } },
    { amount: 5, refund: new Proxy({}, { get: () => assert.fail("not loaded") }) },
    throwing("refund", { status: "paid" }),
    { amount: 5, status: "paid", refund: throwing("status") },
  ]) {
    const { outcome } = await lookUpRecord("refund.create", record);
    assert.equal(outcome.status, "error");
    assert.match(outcome.reason, /can't be read/);
    assert.equal((await lookUpRecord("email.send", record)).outcome.status, "succeeded");
  }
  for (const record of [
    throwing("id"),
    throwing("state", { status: "succeeded" }),
    throwing("status", { refund: { status: "succeeded" } }),
    { amount: 5, state: "succeeded", toJSON: assert.fail },
  ]) {
    assert.equal((await lookUpRecord("refund.create", record)).outcome.status, "succeeded");
  }
});

test("Found rejects a status in place of its options", () => {
  for (const status of ["refused", "unknown", "FAILED"]) {
    assert.throws(() => new Found({}, undefined, status), Invalid, status);
  }
  for (const status of ["done", "succeeded", ""]) {
    assert.equal(new Found({}, "re_1", status).status, "done", status);
  }
});

test("a refund's lookup fails if Found gets its status in place of its value", async () => {
  for (const [args, want] of [
    [[{ status: "refused", reason: "card closed" }], "error"],
    [[{ status: "unknown" }], "error"],
    [["refused"], "error"],
    [["re_1"], "succeeded"],
    [[undefined, { status: "refused", reason: "card closed" }], "failed"],
    [[{ status: "refused" }, { status: "refused" }], "failed"],
    [[{ status: "succeeded" }], "succeeded"],
    [[{ id: "order_1", status: "canceled" }], "succeeded"],
  ]) {
    const { outcome } = await lookUpRecord("refund.create", new Found({ amount: 5 }, ...args));
    assert.equal(outcome.status, want, JSON.stringify(args));
  }
  const { outcome } = await lookUpRecord("email.verify", new Found({ amount: 5 }, { status: "unknown" }));
  assert.equal(outcome.status, "succeeded");
});
