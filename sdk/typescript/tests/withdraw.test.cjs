// What withdraw reports if it comes too late.

const assert = require("node:assert/strict");
const { test } = require("node:test");
const { NotSent } = require("pawl-client");
const { declared, setUp } = require("./support.cjs");

test("an unsent action isn't stopped", async (t) => {
  const { pawl, server } = await setUp(t, { approvals: [{ kind: "payout", role: "lead" }] });
  const payout = pawl.action("payout", {
    ...declared,
    perform: () => Promise.reject(new NotSent("connection refused")),
  });
  await payout.ask("payout-17", {}, { user: "alice" });
  await server.approve("payout-17");
  const result = await payout.withdraw("payout-17", { user: "alice" });
  assert.deepEqual([result.status, result.reason], ["waiting", "not_sent"]);
  assert.match(result.text, new RegExp(`wasn't stopped.*pawl cancel ${result.operationId}`));
});
