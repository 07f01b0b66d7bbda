// Runs each provider response in responses.json through outcome.

const assert = require("node:assert/strict");
const { randomUUID } = require("node:crypto");
const { test } = require("node:test");
const first = require("pawl-client");
const { lookUp } = require("../dist/task.js");
const { declared, testdata, useServer } = require("./support.cjs");

useServer();

// Load the package again, as a monorepo can.
for (const path of Object.keys(require.cache)) delete require.cache[path];
const second = require("pawl-client");

function outcomes({ Done, Pending, Refused }) {
  return {
    resend({ data, error }) {
      if (!error) return new Done(data.id);
      if (error.name === "validation_error") return new Refused("invalid");
    },
    async http(response) {
      if (response.ok) return new Done((await response.json()).id);
      if (response.status === 402) return new Refused("declined");
    },
    events: (record) => (record.FailedEntryCount ? new Refused("failed") : new Done(record.Entries[0].EventId)),
    payout: ({ id, status }) => ({ paid: new Done(id), failed: new Refused(), in_transit: new Pending(id) })[status],
    declared: ({ id }) => new Done(id),
    unwrapped: ({ id }) => id,
    raises: () => Promise.reject(new Refused("a second request was declined")),
  };
}

function newRecord(provider, fields) {
  return provider === "http" ? Response.json(fields.body, { status: fields.status }) : fields;
}

function runFind(value, outcome) {
  const kind = { name: "refund.create", timeoutMs: 1000, handler: { find: () => value, outcome }, describeMisfit() {} };
  const task = { timeLeftMs: () => 1000, terms: { caller: {}, intent: { details: { amount: 5 } } } };
  return lookUp({ warn() {}, logHandlerError() {} }, kind, task);
}

for (const [name, copy] of Object.entries({ first, second })) {
  for (const [provider, fields, want] of require(testdata("responses.json"))) {
    const outcome = outcomes(copy)[provider];
    const title = `${provider} ${JSON.stringify(fields)}, with the ${name} copy`;

    test(`perform: ${title}`, async (t) => {
      const warnings = [];
      const pawl = new first.Pawl({ logger: { warn: (text) => warnings.push(text) } });
      t.after(() => pawl.close());
      const action = pawl.action("test.once", { ...declared, perform: () => newRecord(provider, fields), outcome });
      const result = await action.once(randomUUID(), {}, { user: "alice", check: false });
      assert.equal(result.text.includes("pending at the provider") ? "pending" : result.status, want);
      assert.equal(result.value, want === "done" ? "id_1" : undefined);
      assert.equal(/outcome (returned|threw)/.test(warnings.join()), want === "unknown");
    });

    test(`find: ${title}`, async () => {
      const status = { done: "succeeded", refused: "failed", pending: "unknown", unknown: "error" }[want];
      const theirs = { amount: 6 };
      const values = [new copy.Found(theirs, newRecord(provider, fields))];
      if (provider !== "http") values.push({ ...fields, ...theirs });
      for (const value of values) {
        const lookup = await runFind(value, outcome);
        assert.equal(lookup.outcome.status, status);
        assert.deepEqual(lookup.details, ["done", "refused"].includes(want) ? theirs : undefined);
      }
      const withoutDetails = await runFind(newRecord(provider, fields), outcome);
      assert.equal(withoutDetails.outcome.status, want === "pending" ? "unknown" : "error");
    });
  }
}

test("some lookups bypass outcome, and none proves that nothing was sent", async () => {
  for (const [value, want] of [
    [undefined, "absent"],
    [new first.Found({ amount: 5 }, 1, { status: "refused" }), "failed"],
    [new first.Found({ amount: 5 }, 1, { status: "unknown" }), "unknown"],
    [{ amount: 5 }, "error"],
  ]) {
    assert.equal((await runFind(value, () => new first.NotSent())).outcome.status, want);
  }
});

test("Found rejects a status in place of its options", () => {
  assert.throws(() => new first.Found({}, undefined, "refused"), first.Invalid);
});

test("a returned Refused or Pending is no record", async () => {
  for (const value of [new first.Refused(), new first.Pending("id_1")]) {
    const lookup = await runFind(new first.Found({ amount: 5 }, value), () => new first.Done(1));
    assert.equal(lookup.outcome.status, "error");
  }
});

test("the call's signal aborts while outcome reads the response", { timeout: 60_000 }, async (t) => {
  const pawl = new first.Pawl({ logger: { warn() {} } });
  t.after(() => pawl.close());
  const action = pawl.action("test.once", {
    ...declared,
    timeoutMs: 100,
    perform: (call) => call.signal,
    outcome: (signal) => new Promise((_, reject) => signal.addEventListener("abort", reject)),
  });
  assert.equal((await action.once(randomUUID(), {}, { user: "alice", check: false })).status, "unknown");
});

test("a promise in Done or Found is awaited", async (t) => {
  for (const [newPromise, status, value] of [
    [() => Response.json({ id: "id_1" }).json(), "done", { id: "id_1" }],
    [() => Promise.resolve(undefined), "unknown"],
    [() => Promise.reject(new first.Refused("no")), "unknown"],
  ]) {
    const handler = { ...declared, perform: () => ({}), outcome: () => new second.Done(newPromise()) };
    const pawl = new first.Pawl({ logger: { warn() {} } });
    t.after(() => pawl.close());
    const result = await pawl.action("test.once", handler).once(randomUUID(), {}, { user: "alice", check: false });
    assert.deepEqual([result.status, result.value], [status, value]);
  }
  const lookup = await runFind(new first.Found({ amount: 5 }, Promise.resolve("id_1")), declared.outcome);
  assert.deepEqual(lookup.outcome, { status: "succeeded", result: "id_1" });
});

test("instanceof accepts another copy's classes, and nothing else", () => {
  const names = Object.keys(first).filter((name) => name !== "Pawl");
  for (const name of names) {
    assert.notEqual(first[name], second[name]);
    for (const other of names) {
      const want = Object.prototype.isPrototypeOf.call(first[other].prototype, new first[name]());
      assert.equal(new second[name]() instanceof first[other], want, `${name}, ${other}`);
    }
    class Subclass extends first[name] {}
    assert.ok(new Subclass() instanceof second[name] && !(new second[name]() instanceof Subclass));
    for (const value of [null, name, Object.assign(new Error(), { name }), new Proxy({}, { get: () => true })]) {
      assert.ok(!(value instanceof first[name]));
    }
  }
});

test("a Found with an unknown status is an error", async () => {
  const { outcome } = await runFind(new first.Found({ amount: 5 }, 1, { status: "failed" }), declared.outcome);
  assert.equal(outcome.status, "error");
  assert.match(outcome.reason, /"refused"/);
});
