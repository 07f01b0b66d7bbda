// Arguments, options, and environment variables.

const assert = require("node:assert/strict");
const { randomUUID } = require("node:crypto");
const { once } = require("node:events");
const { createServer } = require("node:http");
const { test } = require("node:test");
const { Invalid, Misconfigured, Pawl } = require("pawl-client");
const { action, alice, declared, kind, useServer } = require("./support.cjs");

useServer();

test("arguments are checked", async (t) => {
  const nothing = action(t, () => {});
  await assert.rejects(nothing.ask("a", {}, {}), Invalid);
  await assert.rejects(nothing.withdraw(randomUUID(), alice), Invalid);
  for (const id of ["", 17]) await assert.rejects(nothing.once(id, {}, alice), Invalid);
  for (const options of [{ user: "" }, { tenant: "a" }, { ...alice, waitMs: Number.NaN }]) {
    await assert.rejects(nothing.once("a", {}, { ...options, check: false }), Invalid);
  }
  for (const handler of [() => {}, { ...declared, *perform() {} }, { ...declared, perform() {}, timeoutMs: 0 }]) {
    assert.throws(() => new Pawl().action(kind, handler), Misconfigured);
  }
  for (const options of [{ server: "" }, { server: "http://a:secret@b" }, { token: "a\nsecret" }]) {
    assert.throws(
      () => new Pawl(options),
      (error) => error instanceof Misconfigured && !error.message.includes("secret"),
    );
  }
});

test("a missing outcome offers Done(record) only without find", () => {
  for (const find of [undefined, () => {}]) {
    const register = () => new Pawl().action(kind, { details: declared.details, perform() {}, find });
    assert.throws(register, /Misconfigured.*needs outcome.*status === "succeeded" \? new Done\(id\)/);
    assert.throws(register, (error) => error.message.includes("Done(record)") === !find);
  }
});

test("details must be a schema", () => {
  for (const details of [undefined, { order: "string" }]) {
    const register = () => new Pawl().action(kind, { ...declared, details, perform() {} });
    assert.throws(register, /Misconfigured.*needs details, a Standard Schema/);
  }
});

test("mismatched settings warn once", async () => {
  const log = [];
  for (const settings of [{ timeoutMs: 3600_000, idempotent: true }, { timeoutMs: 300_000 }]) {
    const pawl = new Pawl({ logger: { warn: (m) => log.push(m) } });
    const run = pawl.action(kind, { ...declared, perform: () => "ran", ...settings });
    for (const id of [randomUUID(), randomUUID()]) assert.equal((await run.once(id, {}, alice)).value, "ran");
  }
  assert.match(log.join("\n"), /^.*timeoutMs 3600000.*\n.*is idempotent.*$/);
});

test("a missing variable fails at the first use", async () => {
  for (const variable of ["PAWL_SERVER", "PAWL_TOKEN"]) {
    const value = process.env[variable];
    delete process.env[variable];
    const pawl = new Pawl();
    const run = pawl.action(kind, { ...declared, perform: () => "ran" });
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
  await assert.rejects(nothing.once("a", {}, { check: false }), { name: "Unavailable", message: /deadline/ });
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
