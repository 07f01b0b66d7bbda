// Which details an action accepts.

const assert = require("node:assert/strict");
const { randomUUID } = require("node:crypto");
const { test } = require("node:test");
const { runInNewContext } = require("node:vm");
const { Invalid, Pawl } = require("pawl-client");
const { agrees } = require("../dist/json.js");
const { action, alice, declared, useServer } = require("./support.cjs");

useServer();

test("details that would change are refused", async (t) => {
  const echo = action(t, (_, { x }) => x);
  const cycle = [];
  cycle.push(cycle);
  const wrong = [2 ** 53, 1e22, Number.NaN, 1n, new Date(), new Map(), [undefined], () => {}, cycle, "\ud800"];
  for (const x of [...wrong, "x".repeat(20_000), "x".repeat(300_000), "x".repeat(30_000_000)]) {
    await assert.rejects(echo.once(randomUUID(), { x }, alice), Invalid);
  }
  for (const x of [2 ** 53 - 1, 0.1 + 0.2, 1e-7, 5e-324, "😀", undefined, JSON.parse('{"__proto__": 1}')]) {
    assert.deepEqual((await echo.once(randomUUID(), { x }, alice)).value, x ?? "nothing");
  }
});

test("only plain data is accepted", async (t) => {
  class Order {
    id = "17";
  }
  const echo = action(t, (_, { x }) => x);
  await assert.rejects(echo.once(randomUUID(), { x: [new Order()] }, alice), /Invalid.*"x.0".* type Order/);
  for (const details of [new Order(), { x: Object.create({ cents: 1 }) }, { x: Object.assign([1], { unit: "USD" }) }]) {
    await assert.rejects(echo.once(randomUUID(), details, alice), Invalid);
  }
  for (const x of [Object.create(null), runInNewContext("({ id: 17 })")]) {
    assert.deepEqual((await echo.once(randomUUID(), { x }, alice)).value, { ...x });
  }
});

test("the requester learns of an unclear amount", async (t) => {
  const pawl = new Pawl();
  t.after(() => pawl.close());
  const action = pawl.action("limited", { ...declared, perform() {} });
  const result = await action.ask(randomUUID(), { amount: 19.99, currency: "USD" }, { user: "alice" });
  assert.match(result.text, /must be a string/);
});

test("an invalid value is named", async () => {
  const action = new Pawl().action("test.once", { ...declared, perform() {} });
  for (const amount of [1n, new Date(), 2 ** 53]) {
    const call = action.once("invalid", { lines: [{}, { amount }] }, { user: "alice", check: false });
    await assert.rejects(call, /the field "lines.1.amount" has/);
  }
});

test("only codes ignore case, and only trailing zeros are dropped", () => {
  for (const [name, approved, reported, want] of [
    ["currency", "USD", "usd", true],
    ["cryptocurrency", { address: "1BoatSLRHt" }, { address: "1boatslrht" }, false],
    ["amount", "250.00", "250.0", true],
    ["amount", "250.00", "0250.00", false],
  ]) {
    assert.equal(agrees({ [name]: approved }, { [name]: reported }, false), want, JSON.stringify(reported));
  }
});
