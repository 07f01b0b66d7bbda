// Best-effort actions, and the test kit's confirmation of no effect.

const assert = require("node:assert/strict");
const { test } = require("node:test");
const { Ended, Found, Pawl } = require("pawl-client");
const { TemporaryServer } = require("pawl-client/testing");
const { declared, testdata } = require("./support.cjs");

function loseResponse() {
  throw new RangeError("the connection was reset");
}

async function start(t, config = testdata("best_effort.yaml")) {
  const warnings = [];
  const pawl = new Pawl({ logger: { warn: (message) => warnings.push(message) } });
  const server = await TemporaryServer.start(pawl, { config });
  t.after(() => server.close());
  return { pawl, server, warnings };
}

test("both sides must declare best effort", async (t) => {
  const { pawl, warnings } = await start(t);
  pawl.worker();
  for (const kind of ["both", "server", "action"]) {
    const action = pawl.action(kind, { ...declared, bestEffort: kind !== "server", perform: loseResponse });
    let result = await action.once(kind, {}, { check: false });
    while (result.nextStep === "retry") result = await action.once(kind, {}, { check: false, waitMs: 200 });
    const want = kind === "both" ? ["maybe_done", "stop"] : ["unknown", "investigate"];
    assert.deepEqual([result.status, result.nextStep, result.newIdSafe], [...want, undefined]);
    if (kind !== "both") continue;
    assert.match(result.text, /RangeError/);
    await assert.rejects(action.once(kind, {}, { check: true }), Ended);
  }
  assert.equal(warnings.filter((warning) => warning.includes("has bestEffort")).length, 1);
});

test("best effort excludes recovery", () => {
  for (const options of [{ idempotent: true }, { find: loseResponse }]) {
    const handler = { ...declared, ...options, bestEffort: true, perform: loseResponse };
    assert.throws(() => new Pawl().action("both", handler), /remove bestEffort/);
  }
});

test("the kit loses an outcome, and confirms at once", async (t) => {
  const { pawl, server } = await start(t);
  for (const [kind, lost] of Object.entries({ both: "maybe_done", server: "unknown" })) {
    const action = pawl.action(kind, { ...declared, bestEffort: kind === "both", perform: () => "m_1" });
    const first = await server.losingOutcomes(() => action.once(kind, {}, { check: false, revision: 1 }));
    assert.equal(first.status, lost);
    await assert.rejects(server.resolve(kind, { succeeded: false, no_effect: true }), /no option no_effect/);
    const result = await server.resolve(kind, { succeeded: false, noEffect: true });
    assert.deepEqual([result.noEffect, result.nextStep], [true, "correct"]);
    assert.equal((await action.once(kind, {}, { check: true, revision: 2 })).value, "m_1");
  }
});

test("Found names its undefined field", async (t) => {
  const { pawl, warnings } = await start(t);
  const find = () => new Found({ order: "17", address: undefined }, "label_1");
  const label = pawl.action("action", { ...declared, perform: loseResponse, find });
  await label.once("a", { order: "17", address: "1 Main St" }, { check: false });
  while ((await pawl.recover()) === 0) await label.status("a", { waitMs: 200 });
  assert.match(warnings.join("\n"), /the field "address" is undefined.*use null/);
});
