// Which details an action accepts.

const assert = require("node:assert/strict");
const { randomUUID } = require("node:crypto");
const { test } = require("node:test");
const { Invalid, Pawl } = require("pawl-client");
const { action, alice, useServer } = require("./support.cjs");

useServer();

test("details that would change are refused", async (t) => {
  const echo = action(t, (_, { x }) => x);
  const cycle = [];
  cycle.push(cycle);
  const wrong = [2 ** 53, 1e22, Number.NaN, 1n, new Date(), new Map(), [undefined], () => {}, cycle, "\ud800"];
  for (const x of [...wrong, "x".repeat(20_000), "x".repeat(300_000)]) {
    await assert.rejects(echo.once(randomUUID(), { x }, alice), Invalid);
  }
  for (const x of [2 ** 53 - 1, 0.1 + 0.2, 1e-7, 5e-324, "😀", undefined, JSON.parse('{"__proto__": 1}')]) {
    assert.deepEqual((await echo.once(randomUUID(), { x }, alice)).value, x);
  }
});

test("details that JSON omits are rejected, or cause one warning", async (t) => {
  class Money {
    #cents;
    constructor(cents) {
      this.#cents = cents;
    }
    format() {
      return `${this.#cents} cents`;
    }
  }
  class Price extends Money {
    currency = "USD";
  }
  class Total {
    get cents() {
      return 4000;
    }
  }
  class Order {
    id = "17";
    describe() {}
  }
  const warnings = [];
  const echo = action(t, (_, { x }) => x, { logger: { warn: (message) => warnings.push(message) } });
  for (const x of [new Money(4000), [new Money(4000)]]) {
    await assert.rejects(echo.once(randomUUID(), { x }, alice), { name: "Invalid", message: /^JSON omits the / });
  }
  for (const x of [new Order(), Object.create(null), new Price(1), new Price(2)]) {
    assert.deepEqual((await echo.once(randomUUID(), { x }, alice)).value, { ...x });
  }
  assert.equal(warnings.length, 1);
  assert.match(warnings[0], /the private fields of Price/);
  for (const x of [new Total(), Object.create({ cents: 4000 }), Object.defineProperty({}, "cents", { value: 4000 })]) {
    await echo.once(randomUUID(), { x }, alice);
    assert.match(warnings.pop(), /the field cents/);
  }
  await echo.once(randomUUID(), { x: Object.assign([4000], { currency: "USD" }) }, alice);
  assert.match(warnings.pop(), /the named fields of an array/);
});

test("the requester learns of an unclear amount", async (t) => {
  const pawl = new Pawl();
  t.after(() => pawl.close());
  const action = pawl.action("limited", { perform() {} });
  const result = await action.ask(randomUUID(), { amount: 19.99, currency: "USD" }, { user: "alice" });
  assert.match(result.text, /must be a string/);
});

test("an invalid value is named", async () => {
  const action = new Pawl().action("test.once", { perform() {} });
  for (const amount of [1n, new Date(), 2 ** 53]) {
    const call = action.once("invalid", { lines: [{}, { amount }] }, { user: "alice" });
    await assert.rejects(call, /the field "lines.1.amount" has/);
  }
});
