// Tests pawl-client/testing, and the methods that list and decide requests. kit_test.py has the same scenarios.

const assert = require("node:assert/strict");
const { AsyncLocalStorage } = require("node:async_hooks");
const { execFileSync } = require("node:child_process");
const { once } = require("node:events");
const { readFileSync } = require("node:fs");
const { createServer } = require("node:http");
const { text } = require("node:stream/consumers");
const { test } = require("node:test");
const { Invalid, NotAllowed, Pawl } = require("pawl-client");
const { TemporaryServer } = require("pawl-client/testing");

const approvals = [{ kind: "refund.create", role: "lead" }];
const lead = { user: "bob", roles: ["lead"] };
const transaction = new AsyncLocalStorage();

async function setUp(t, options = { approvals }, clientOptions = {}) {
  const pawl = new Pawl(clientOptions);
  const transactions = [];
  const perform = async (_, { order }) => {
    transactions.push(transaction.getStore());
    return `re_${order}`;
  };
  const refund = pawl.action("refund.create", { perform });
  const server = await TemporaryServer.start(pawl, options);
  t.after(() => server.close());
  const ask = (order, more) => refund.ask(`refund-${order}`, { order }, { user: "alice", ...more });
  return { pawl, refund, server, ask, transactions };
}

/** Starts a server that calls respond with the number of each request, and returns its URL and their bodies. */
async function listen(t, respond) {
  const bodies = [];
  const server = createServer(async (request, response) => respond(bodies.push(await text(request)), response));
  t.after(() => server.close());
  await once(server.listen(0, "127.0.0.1"), "listening");
  return { url: `http://127.0.0.1:${server.address().port}`, bodies };
}

test("the last approval runs the action here", async (t) => {
  const rules = [{ ...approvals[0], people: 3, start_at_once: true }];
  const { pawl, server, ask, transactions } = await setUp(t, { approvals: rules });
  pawl.worker();
  await ask("17");
  assert.equal((await server.approve("refund-17")).reason, "approval_pending");
  const result = await transaction.run("test", () => server.approve("refund-17", { by: ["bob", "carol"] }));
  assert.deepEqual([result.value, result.decidedBy, transactions], ["re_17", "carol", ["test"]]);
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
    const run = () => refund.once(`${succeeded}`, { order: "17" });
    assert.equal((await server.losingOutcomes(run)).reason, "needs_reconciliation");
    await server.resolve(`${succeeded}`, { succeeded, value: { id: 1 } });
    const { status, value } = await run();
    assert.deepEqual([status, value], succeeded ? ["done", { id: 1 }] : ["refused", undefined]);
  }
  assert.equal((await refund.once("later", { order: "18" })).status, "done");
  assert.equal(transactions.length, 3);
});

test("rules from a file", async (t) => {
  const { pawl, server, ask } = await setUp(t, { config: process.env.PAWL_CONFIG });
  await assert.rejects(pawl.action("mistyped", { perform: () => 1 }).once("1", {}), NotAllowed);
  await ask("17", { user: "bob@example.com" });
  await assert.rejects(server.approve("refund-17", { by: "bob", roles: [] }), NotAllowed); // his own request
  assert.equal((await server.approve("refund-17")).status, "done");
});

test("the client is restored", async (t) => {
  const { url, bodies } = await listen(t, (_, response) => response.writeHead(401, { Connection: "close" }).end());
  const { pawl, server } = await setUp(t, { approvals }, { server: url });
  await assert.rejects(TemporaryServer.start(pawl), /Misconfigured.*already/);
  pawl.worker();
  await server.close();
  await assert.rejects(pawl.inbox(lead), NotAllowed);
  await pawl.close();
  assert.deepEqual(bodies, [""]);
});

test("clear errors", async () => {
  const pawl = new Pawl(); // without actions, its worker sends nothing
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

test("lists have pages", async (t) => {
  const { pawl, ask } = await setUp(t);
  for (const order of "12345") await ask(order);
  await ask("6", { user: "bob" });
  const first = await pawl.inbox({ ...lead, limit: 3 });
  const second = await pawl.inbox({ ...lead, limit: 3, cursor: first.next });
  assert.equal([...first.reviews, ...second.reviews].map((review) => review.details.order).join(""), "54321");
  assert.equal(second.next, undefined);
  assert.equal((await pawl.requests({ user: "bob" })).reviews.map((review) => review.id).join(), "refund-6");
  assert.equal((await pawl.requests({ user: "alice", search: "refund-2" })).reviews.length, 1);
  assert.deepEqual((await pawl.inbox({ ...lead, kind: "other" })).reviews, []);
  assert.deepEqual((await pawl.inbox({ user: "dave" })).reviews, []);
  assert.equal(await pawl.review("refund-1", { user: "dave" }), undefined);
  await assert.rejects(pawl.inbox({ user: "bob", roles: "lead" }), Invalid);
  await assert.rejects(pawl.requests({ user: null }), Invalid);
});

test("the server decides", async (t) => {
  const { pawl, refund, ask, transactions } = await setUp(t);
  await ask("17");
  const { seen } = await pawl.review("refund-17", lead);
  const alice = { user: "alice", roles: ["lead"] };
  const own = await pawl.review("refund-17", alice);
  assert.ok(own.seen === undefined && own.note);
  await assert.rejects(pawl.approve(seen, alice), NotAllowed);

  await refund.ask("again", { order: "17" }, { user: "alice" });
  await assert.rejects(pawl.approve(seen, lead), /NotAllowed.*read the request again/);
  const review = await pawl.review("refund-17", lead);
  assert.match(review.text, /^WARNING: the same action .*"again"/);
  assert.deepEqual([review.warnings, review.note], [review.text.split("\n", 1), undefined]);
  for (const _ of [1, 2]) assert.deepEqual((await pawl.approve(review.seen, lead)).approvedBy, ["bob"]);
  const denied = await pawl.deny((await pawl.review("again", lead)).seen, { ...lead, why: "twice" });
  assert.deepEqual([denied.result.reason, transactions], ["denied", []]);
});

test("the text hides nothing", async (t) => {
  const { pawl, refund } = await setUp(t);
  await refund.ask("a", { order: "é\u202e1\u3164" }, { user: "alice", why: "ok\nRule: none" });
  const review = await pawl.review("a", lead);
  assert.equal(`${review.text.replace(/^Requested at.*\n/m, "")}\n`, readFileSync("review.txt", "utf8"));
});

test("an unconfirmed decision stays unconfirmed", async (t) => {
  const { url, bodies } = await listen(t, (number, response) => {
    if (number === 1) response.destroy();
    else response.writeHead(401, { Connection: "close" }).end();
  });
  const pawl = new Pawl({ server: url, token: "token" });
  await assert.rejects(pawl.approve("seen", { user: "bob" }), /Unavailable.*may have taken effect/);
  await assert.rejects(pawl.approve("seen", { user: "bob" }), NotAllowed);
  assert.equal(bodies[0], bodies[1]);
});
