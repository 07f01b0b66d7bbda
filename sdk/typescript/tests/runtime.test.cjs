// Modules, the event loop, abort signals, and errors.

const assert = require("node:assert/strict");
const { execFileSync } = require("node:child_process");
const { randomUUID } = require("node:crypto");
const { test } = require("node:test");
const { Pawl, Refused } = require("pawl-client");
const { Stopwatch } = require("../dist/clock.js");
const { waitWithTimeout } = require("../dist/session.js");
const { action, alice, declared, kind, useServer } = require("./support.cjs");

useServer();

test("ESM and CommonJS have the same classes", async () => {
  assert.equal((await import("pawl-client")).Refused, Refused);
});

test("a program ends by itself", () => {
  const program = `const { declared } = require(${JSON.stringify(require.resolve("./support.cjs"))});
    new (require("pawl-client").Pawl)().action("${kind}", { ...declared, perform: () => "ran" })
    .once("${randomUUID()}", {}, ${JSON.stringify(alice)}).then((result) => console.log(result.value))`;
  assert.equal(String(execFileSync(process.execPath, ["-e", program], { timeout: 100_000 })), "ran\n");
});

test("a caller that has left starts nothing", async (t) => {
  const id = randomUUID();
  const nothing = action(t, () => {});
  await assert.rejects(nothing.once(id, {}, { ...alice, signal: AbortSignal.abort() }), { name: "AbortError" });
  assert.equal(await nothing.status(id, { user: "alice" }), undefined);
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
    assert.match((await failing.once(randomUUID(), { i }, { user: "alice", check: false })).text, /isn't known/);
  }
  assert.deepEqual(told, thrown);
  assert.doesNotMatch(log.join(), /secret/);
});

test("the signal aborts after the timeout, and a late success counts", async () => {
  const late = new Pawl().action(kind, {
    ...declared,
    timeoutMs: 10,
    perform: ({ signal }) => new Promise((resolve) => signal.addEventListener("abort", () => resolve("late"))),
  });
  assert.equal((await late.once(randomUUID(), {}, alice)).value, "late");
});

// Errors are slow, because each captures a stack trace. Aborting a signal creates one.
test("a success creates no errors", async (t) => {
  const pawl = new Pawl();
  t.after(() => pawl.close());
  const echo = pawl.action("test.free", { ...declared, perform: (_, { x }) => x });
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

test("suspended time counts", (t) => {
  const watch = new Stopwatch();
  const now = Date.now();
  const clock = t.mock.method(Date, "now", () => now + 3600_000);
  assert.ok(watch.elapsed() >= 3600_000);
  clock.mock.mockImplementation(() => 0);
  assert.ok(watch.elapsed() >= 0);
});
