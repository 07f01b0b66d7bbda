// Which connections the client reuses.

const assert = require("node:assert/strict");
const { test } = require("node:test");
const { action, listen } = require("./support.cjs");

test("a connection that was idle for 30 seconds isn't reused, although no timer has run", async (t) => {
  const sockets = new Set();
  const { url } = await listen(t, (_, response) => {
    sockets.add(response.socket);
    response.writeHead(401, { "Content-Type": "application/problem+json" });
    response.end(JSON.stringify({ type: "/problems/unauthorized", title: "unauthorized", status: 401, detail: "no" }));
  });
  const nothing = action(t, () => {}, { server: url, token: "token" });
  let now = Date.now();
  t.mock.method(Date, "now", () => now);
  const counts = [];
  for (const frozenMs of [0, 20_000, 20_000, 31_000, 0]) {
    now += frozenMs;
    await assert.rejects(nothing.status("id", { user: "alice" }), { name: "NotAllowed" });
    counts.push(sockets.size);
  }
  assert.deepEqual(counts, [1, 1, 1, 2, 2]);
});
