// The test kit, pawl-client/testing.

const assert = require("node:assert/strict");
const { execFileSync } = require("node:child_process");
const { test } = require("node:test");
const { Invalid, NotAllowed, Pawl } = require("pawl-client");
const { TemporaryServer } = require("pawl-client/testing");
const { approvals, declared, lead, listen, setUp, testdata, transaction } = require("./support.cjs");

test("the last approval runs the action here", async (t) => {
  const rules = [{ ...approvals[0], people: 3, start_at_once: true }];
  const { pawl, server, ask, transactions } = await setUp(t, { approvals: rules });
  pawl.worker();
  await ask("17");
  assert.equal((await server.approve("refund-17")).reason, "approval_pending");
  const result = await transaction.run("test", () => server.approve("refund-17", { by: ["bob", "carol"] }));
  assert.deepEqual([result.value, result.decidedBy, transactions], ["re_17", "carol", ["test"]]);
});

test("a lead approves, and then finance", async (t) => {
  const { pawl, server, ask } = await setUp(t, { approvals: [{ ...approvals[0], then_role: "finance" }] });
  await ask("17");
  await assert.rejects(server.approve("refund-17", { roles: ["finance"] }), /decides first/);
  await pawl.approve((await pawl.inbox(lead)).reviews[0].seen, lead);
  await assert.rejects(server.approve("refund-17", { by: "carol", roles: ["lead"] }), NotAllowed);
  assert.equal((await pawl.inbox({ user: "fay", roles: ["finance"] })).reviews.length, 1);
  assert.equal((await server.approve("refund-17", { by: "fay" })).value, "re_17");
});

test("approve runs what the application approved", async (t) => {
  const { pawl, server, ask, transactions } = await setUp(t);
  await ask("17");
  await assert.rejects(pawl.approve(undefined, lead), /awaits this user/);
  await pawl.approve((await pawl.inbox(lead)).reviews[0].seen, lead);
  assert.deepEqual([(await server.approve("refund-17")).decidedBy, transactions.length], ["bob", 1]);
});

test("a server that isn't closed lets the process end", () => {
  const program = `require("pawl-client/testing").TemporaryServer.start(new (require("pawl-client").Pawl)())`;
  execFileSync(process.execPath, ["-e", program], { timeout: 60_000 });
});

test("tenants", async (t) => {
  const { server, ask } = await setUp(t);
  for (const tenant of ["acme", "globex"]) await ask("17", { tenant });
  await assert.rejects(server.approve("refund-17"), /Invalid.*tenant/);
  assert.equal((await server.deny("refund-17", { tenant: "globex" })).reason, "denied");
  await server.losingOutcomes(() => server.approve("refund-17", { tenant: "acme" }));
  await assert.rejects(server.resolve("refund-17", { succeeded: true }), Invalid);
  assert.equal((await server.resolve("refund-17", { succeeded: true, tenant: "acme" })).status, "done");
});

test("resolutions", async (t) => {
  const { refund, server, transactions } = await setUp(t, {});
  for (const succeeded of [true, false]) {
    const run = () => refund.once(`${succeeded}`, { order: "17" }, { check: false });
    assert.equal((await server.losingOutcomes(run)).reason, "needs_reconciliation");
    await server.resolve(`${succeeded}`, { succeeded, value: { id: 1 } });
    const { status, value } = await run();
    assert.deepEqual([status, value], succeeded ? ["done", { id: 1 }] : ["refused", undefined]);
  }
  assert.equal((await refund.once("later", { order: "18" }, { check: false })).status, "done");
  assert.equal(transactions.length, 3);
});

test("rules from a file", async (t) => {
  const { pawl, server, ask } = await setUp(t, { config: testdata("production.yaml") });
  await assert.rejects(
    pawl.action("mistyped", { ...declared, perform: () => 1 }).once("1", {}, { check: false }),
    NotAllowed,
  );
  await ask("17", { user: "bob@example.com" });
  await assert.rejects(server.approve("refund-17", { by: "bob", roles: [] }), NotAllowed); // his own request
  assert.equal((await server.approve("refund-17")).status, "done");
});

test("the client is restored", async (t) => {
  const { url, bodies } = await listen(t, (_, response) => response.writeHead(401, { Connection: "close" }).end());
  const { pawl, server } = await setUp(t, { approvals }, { server: url, token: "token" });
  await assert.rejects(TemporaryServer.start(pawl), /Misconfigured.*already/);
  pawl.worker();
  await server.close();
  await assert.rejects(pawl.inbox(lead), NotAllowed);
  await pawl.close();
  assert.deepEqual(bodies, [""]);
});

test("clear errors", async () => {
  const pawl = new Pawl({ server: "http://127.0.0.1:1", token: "token" }); // without actions, its worker sends nothing
  await assert.rejects(TemporaryServer.start(pawl, { approvals: [{ kind: "a", rol: "b" }] }), /Misconfigured.*rol/s);
  const path = process.env.PATH;
  process.env.PATH = "/nonexistent";
  await assert.rejects(TemporaryServer.start(pawl), /Misconfigured.*pawl-cli/);
  process.env.PATH = path;
  pawl.worker();
  await assert.rejects(TemporaryServer.start(pawl), /Misconfigured.*running worker/);
  await pawl.close();
});

test("the main module doesn't load the kit", () => {
  const list = 'require("pawl-client"); Object.keys(require.cache).map((file) => path.basename(file)).join()';
  assert.doesNotMatch(execFileSync(process.execPath, ["-p", list]).toString(), /testing|temporary/);
});
