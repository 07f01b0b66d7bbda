// A provider's rate limit, and a rule's limit of waiting requests.

const assert = require("node:assert/strict");
const { randomUUID } = require("node:crypto");
const { test } = require("node:test");
const { NotSent, TryLater } = require("pawl-client");
const { perform } = require("../dist/task.js");
const { action, setUp, useServer } = require("./support.cjs");

useServer();

test("any delay of a rate limit leaves the action unsent", async (t) => {
  const delays = [
    [1500.5, 1500],
    [Number.POSITIVE_INFINITY, 3_600_000],
    [undefined, 0],
    [-1, 0],
    [Number.NaN, 0],
  ];
  for (const [retryAfterMs, want] of delays) {
    const limited = () => Promise.reject(new TryLater("429", { retryAfterMs }));
    const task = { timeLeftMs: () => 1000, terms: { caller: {}, intent: { details: {} } } };
    const reported = await perform({}, { timeoutMs: 1000, handler: { perform: limited } }, task);
    assert.deepEqual(reported, { status: "not_sent", reason: "429", try_later: true, retry_after_ms: want });
    const result = await action(t, limited).once(randomUUID(), {}, { user: "alice", check: false });
    assert.deepEqual([result.status, result.reason, result.nextStep], ["waiting", "not_sent", "retry"]);
  }
  assert.ok(new TryLater() instanceof NotSent && !(new NotSent() instanceof TryLater));
});

test("the limit of waiting requests is temporary, and submits nothing", async (t) => {
  const { server, ask } = await setUp(t, { approvals: [{ kind: "refund.create", max_waiting: 1 }] });
  await ask("1");
  const message = /^1 requests .* nothing was submitted/;
  await assert.rejects(ask("2"), { name: "Unavailable", reason: "too_many_requests", message });
  await server.deny("refund-1");
  assert.equal((await ask("2")).status, "waiting");
});
