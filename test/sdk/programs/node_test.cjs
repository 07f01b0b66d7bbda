// What only JavaScript can get wrong: modules, its types, and the event loop. languages_test.go runs it.

const assert = require("node:assert/strict");
const { execFileSync } = require("node:child_process");
const { randomUUID } = require("node:crypto");
const { once } = require("node:events");
const { createServer } = require("node:http");
const { test } = require("node:test");
const { Found, Invalid, Misconfigured, Pawl, Refused, Unavailable } = require("pawl-client");
const { Stopwatch } = require("./node_modules/pawl-client/dist/clock.js");
const { agrees } = require("./node_modules/pawl-client/dist/json.js");
const { decodeResult } = require("./node_modules/pawl-client/dist/result.js");
const { waitWithTimeout } = require("./node_modules/pawl-client/dist/session.js");

const kind = "node.once";
const alice = { user: "alice", waitMs: 100_000 };

function action(t, perform, options = {}) {
  const pawl = new Pawl(options);
  t.after(() => pawl.close());
  return pawl.action(kind, { perform });
}

test("ESM and CommonJS have the same classes", async () => {
  assert.equal((await import("pawl-client")).Refused, Refused);
});

test("a program ends by itself", () => {
  const program = `new (require("pawl-client").Pawl)().action("${kind}", { perform: () => "ran" })
    .once("${randomUUID()}", {}, ${JSON.stringify(alice)}).then((result) => console.log(result.value))`;
  assert.equal(String(execFileSync(process.execPath, ["-e", program], { timeout: 100_000 })), "ran\n");
});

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

test("the server names the TypeScript option", async (t) => {
  const nothing = action(t, () => {});
  await assert.rejects(nothing.once(randomUUID(), {}, { user: null }), /name the user with the option user$/);
});

test("arguments are checked", async (t) => {
  const nothing = action(t, () => {});
  await assert.rejects(nothing.ask("a", {}, {}), Invalid);
  await assert.rejects(nothing.withdraw(randomUUID(), alice), Invalid);
  for (const id of ["", 17]) await assert.rejects(nothing.once(id, {}, alice), Invalid);
  for (const options of [{ user: "" }, { tenant: "a" }, { ...alice, waitMs: Number.NaN }]) {
    await assert.rejects(nothing.once("a", {}, options), Invalid);
  }
  for (const handler of [() => {}, { *perform() {} }, { perform() {}, timeoutMs: 0 }]) {
    assert.throws(() => new Pawl().action(kind, handler), Misconfigured);
  }
  for (const options of [{ server: "" }, { server: "http://a:secret@b" }, { token: "a\nsecret" }]) {
    assert.throws(
      () => new Pawl(options),
      (error) => error instanceof Misconfigured && !error.message.includes("secret"),
    );
  }
});

test("a caller that has left starts nothing", async (t) => {
  const id = randomUUID();
  const nothing = action(t, () => {});
  await assert.rejects(nothing.once(id, {}, { ...alice, signal: AbortSignal.abort() }), { name: "AbortError" });
  assert.equal(await nothing.status(id, { user: "alice" }), undefined);
});

test("results of common types", async (t) => {
  const results = [{ cents: 2n ** 70n, day: new Date(0) }, "\ud800", () => {}];
  const recorded = [{ cents: "1180591620717411303424", day: "1970-01-01T00:00:00.000Z" }, "\ud800", undefined];
  const pick = action(t, (_, { i }) => results[i], { logger: { warn() {} } });
  for (const [i, value] of recorded.entries()) {
    const result = await pick.once(randomUUID(), { i }, alice);
    assert.deepEqual([result.status, result.value], ["done", value]);
  }
});

test("a circular result keeps its ID, but no nested credentials", async (t) => {
  const response = { id: "re_1", config: { authorization: "secret" } };
  response.request = { response };
  const result = await action(t, () => response, { logger: { warn() {} } }).once(randomUUID(), {}, alice);
  assert.deepEqual(result.value, { id: "re_1", config: null, request: null });
});

test("only onError gets what was thrown, even if it throws too", async (t) => {
  const thrown = [new Error("secret\n    at secret"), "secret", null, Object.create(null)];
  const told = [];
  const log = [];
  const onError = (error) => {
    told.push(error);
    throw error;
  };
  const failing = action(t, (_, { i }) => Promise.reject(thrown[i]), { onError, logger: { warn: (m) => log.push(m) } });
  for (const i of thrown.keys()) {
    assert.match((await failing.once(randomUUID(), { i }, { user: "alice" })).text, /isn't known/);
  }
  assert.deepEqual(told, thrown);
  assert.doesNotMatch(log.join(), /secret/);
});

test("the signal aborts after the timeout, and a late success counts", async () => {
  const late = new Pawl().action(kind, {
    timeoutMs: 10,
    perform: ({ signal }) => new Promise((resolve) => signal.addEventListener("abort", () => resolve("late"))),
  });
  assert.equal((await late.once(randomUUID(), {}, alice)).value, "late");
});

test("mismatched settings warn once", async () => {
  const log = [];
  for (const settings of [{ timeoutMs: 3600_000, idempotent: true }, { timeoutMs: 300_000 }]) {
    const pawl = new Pawl({ logger: { warn: (m) => log.push(m) } });
    const run = pawl.action(kind, { perform: () => "ran", ...settings });
    for (const id of [randomUUID(), randomUUID()]) assert.equal((await run.once(id, {}, alice)).value, "ran");
  }
  assert.match(log.join("\n"), /^.*timeoutMs 3600000.*\n.*is idempotent.*$/);
});

test("a missing variable fails at the first use", async () => {
  for (const variable of ["PAWL_SERVER", "PAWL_TOKEN"]) {
    const value = process.env[variable];
    delete process.env[variable];
    const pawl = new Pawl();
    const run = pawl.action(kind, { perform: () => "ran" });
    const missing = { name: "Misconfigured", message: new RegExp(variable) };
    await assert.rejects(run.once("a", {}, alice), missing);
    assert.throws(() => pawl.worker(), missing);
    await pawl.close();
    process.env[variable] = value;
    assert.equal((await run.once(randomUUID(), {}, alice)).value, "ran");
  }
});

test("the deadline ends a call to a silent server", async (t) => {
  assert.throws(() => new Pawl({ deadlineMs: 0 }), Misconfigured);
  const silent = createServer().listen(0, "127.0.0.1");
  await once(silent, "listening");
  t.after(() => silent.close().closeAllConnections());
  const nothing = action(t, () => {}, { server: `http://127.0.0.1:${silent.address().port}`, deadlineMs: 50 });
  await assert.rejects(nothing.once("a", {}), { name: "Unavailable", message: /deadline/ });
});

test("concurrency is applied or rejected", async (t) => {
  const pawl = new Pawl();
  t.after(() => pawl.close());
  for (const concurrency of [0, -1, 1001, 2.5, "64", Number.NaN, Infinity, null]) {
    const expected = { name: "Misconfigured", message: /1 to 1000/ };
    assert.throws(() => pawl.worker({ concurrency }), expected);
    await assert.rejects(pawl.work({ concurrency }), expected);
    await assert.rejects(pawl.recover({ concurrency }), expected);
  }
  pawl.worker({ concurrency: 64 });
  pawl.worker({ concurrency: 64 });
  pawl.worker();
  assert.throws(() => pawl.worker({ concurrency: 16 }), /running with concurrency 64/);
  await pawl.close();
  pawl.worker({ concurrency: 16 });
});

// Errors are slow, because each captures a stack trace. Aborting a signal creates one.
test("a success creates no errors", async (t) => {
  const pawl = new Pawl();
  t.after(() => pawl.close());
  const echo = pawl.action("node.free", { perform: (_, { x }) => x });
  const parse = t.mock.method(JSON, "parse");
  const abort = t.mock.method(AbortController.prototype, "abort");
  const timeout = t.mock.method(AbortSignal, "timeout");
  for (const x of ["re_8812", "0b9c6f1e-52", "007", "1e5x", "true story", "nullable", { id: 1 }]) {
    assert.deepEqual((await echo.ask(randomUUID(), { x }, alice)).value, x);
  }
  await waitWithTimeout(100_000, Promise.resolve());
  assert.equal(parse.mock.calls.filter((call) => call.error).length, 0);
  assert.equal(abort.mock.callCount() + timeout.mock.callCount(), 0);
});

test("a result is decoded whenever it is JSON", () => {
  const parts = ["", " ", "\n", "-", "0", "12", ".", "e", "E+", "true", "false", "null", '"a"', "[]", "{}", "x"];
  let texts = [""];
  for (let i = 0; i < 4; i++) texts = texts.flatMap((text) => parts.map((part) => text + part));
  for (const text of new Set(texts.filter(Boolean))) {
    let expected = text;
    try {
      expected = JSON.parse(text);
    } catch {
      // It stays text.
    }
    assert.deepEqual(decodeResult(text), expected);
  }
});

test("TLS needs a trusted certificate", async (t) => {
  const server = process.env.TLS_SERVER;
  const trusting = action(t, () => "ran", { server, tls: { ca: process.env.TLS_CERTIFICATE } });
  for (const id of [randomUUID(), randomUUID()]) assert.equal((await trusting.once(id, {}, alice)).value, "ran");
  const pawl = new Pawl({ server });
  const refusal = assert.rejects(pawl.action(kind, { perform() {} }).once(randomUUID(), {}, alice), (error) => {
    return error instanceof Unavailable && /CERT/.test(error.message);
  });
  await pawl.close(); // it ends the repetitions
  await refusal;
});

test("suspended time counts", (t) => {
  const watch = new Stopwatch();
  const now = Date.now();
  const clock = t.mock.method(Date, "now", () => now + 3600_000);
  assert.ok(watch.elapsed() >= 3600_000);
  clock.mock.mockImplementation(() => 0);
  assert.ok(watch.elapsed() >= 0);
});

test("the comparison is the server's", () => {
  const { values, agree } = JSON.parse(process.env.COMPARISONS);
  let next = 0;
  for (const approved of values) {
    for (const theirs of values) {
      for (const allowNull of [true, false]) {
        const pair = JSON.stringify([approved, theirs, allowNull]);
        assert.equal(agrees(approved, theirs, allowNull), agree[next++] === "y", pair);
      }
    }
  }
});

test("only a refund's status is an error", () => {
  const { checkStatus } = require("./node_modules/pawl-client/dist/record.js");
  for (const [name, record, want] of require("./records.json")) {
    const warnings = [];
    const session = { warn: (text) => warnings.push(text) };
    const check = () => checkStatus(session, { name, warnedStatuses: new Set() }, {}, record);
    if (want === "error") assert.throws(check, /outcome option/, name);
    else check();
    assert.equal(warnings.length, want === "warning" ? 1 : 0, name);
  }
});

test("a failed refund of any type isn't a success", () => {
  const { checkStatus, readRecords } = require("./node_modules/pawl-client/dist/record.js");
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
  const { lookUp } = require("./node_modules/pawl-client/dist/task.js");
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
