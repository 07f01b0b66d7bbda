// The Node.js tests that need a server or a table from languages_test.go, which runs them.

const assert = require("node:assert/strict");
const { randomUUID } = require("node:crypto");
const { test } = require("node:test");
const { Pawl, Unavailable } = require("pawl-client");
const { declared } = require("./declared.cjs");
const { agrees } = require("./node_modules/pawl-client/dist/json.js");

const kind = "node.once";
const alice = { user: "alice", waitMs: 100_000, check: false };

function action(t, perform, options = {}) {
  const pawl = new Pawl(options);
  t.after(() => pawl.close());
  return pawl.action(kind, { ...declared, perform });
}

test("the server names the TypeScript option", async (t) => {
  const nothing = action(t, () => {});
  await assert.rejects(
    nothing.once(randomUUID(), {}, { user: null, check: false }),
    /name the user with the option user$/,
  );
});

test("TLS needs a trusted certificate", async (t) => {
  const server = process.env.TLS_SERVER;
  const trusting = action(t, () => "ran", { server, tls: { ca: process.env.TLS_CERTIFICATE } });
  for (const id of [randomUUID(), randomUUID()]) assert.equal((await trusting.once(id, {}, alice)).value, "ran");
  const pawl = new Pawl({ server });
  const refusal = assert.rejects(
    pawl.action(kind, { ...declared, perform() {} }).once(randomUUID(), {}, alice),
    (error) => {
      return error instanceof Unavailable && /CERT/.test(error.message);
    },
  );
  await pawl.close(); // it ends the repetitions
  await refusal;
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
