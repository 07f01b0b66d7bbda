// The check option, the next step, and revisions.

const assert = require("node:assert/strict");
const { test } = require("node:test");
const { inspect } = require("node:util");
const { Ended, Invalid, NotSent, Pawl, Pending, Refused, Reused, Unavailable } = require("pawl-client");
const { TemporaryServer } = require("pawl-client/testing");
const { declared } = require("./support.cjs");

async function setUp(t, options) {
  const pawl = new Pawl();
  const calls = [];
  const errors = {
    declined: new Refused("no_funds", { providerId: "re_0" }),
    down: new NotSent(),
    slow: new Pending("re_2"),
  };
  const perform = (_, { amount }) => {
    calls.push(amount);
    if (errors[amount]) throw errors[amount];
    return "re_1";
  };
  const refund = pawl.action("refund.create", { ...declared, perform });
  const server = await TemporaryServer.start(pawl, options);
  t.after(() => server.close());
  const once = (id, amount, more) => refund.once(id, { amount }, { user: "shop", check: false, ...more });
  return { pawl, refund, server, calls, once };
}

test("check is required, and returns only a success", async (t) => {
  const { refund, server, calls, once } = await setUp(t);
  const missing = { name: "Misconfigured", message: /check: false/ };
  await assert.rejects(refund.once("a", { amount: "1" }), missing);
  await assert.rejects(refund.execute({ grant: "a" }, { amount: "1" }, { user: "shop" }), missing);
  assert.deepEqual(calls, []);

  const check = true;
  assert.equal((await once("a", "1", { check })).nextStep, "done");
  const ended = await once("b", "declined", { check }).catch((error) => error);
  assert.ok(ended instanceof Ended);
  const { nextStep, declineCode, providerId } = ended.result;
  assert.deepEqual([nextStep, declineCode, providerId], ["correct", "no_funds", "re_0"]);
  const replayed = JSON.parse(JSON.stringify(ended)).result; // as a workflow engine saves it
  assert.deepEqual([replayed.nextStep, replayed.declineCode, replayed.text], ["correct", "no_funds", undefined]);
  assert.ok(ended.result.text.includes("no_funds"));
  assert.ok(!inspect(ended).includes(ended.result.text));
  await assert.rejects(once("c", "down", { check }), Unavailable);
  const { result } = await once("d", "slow", { check }).catch((error) => error);
  assert.deepEqual([result.nextStep, result.pending, result.providerId], ["retry", true, "re_2"]);
  await server.losingOutcomes(() => once("e", "1"));
  await server.resolve("e", { succeeded: false });
  await assert.rejects(once("e", "1", { check }), { name: "Ended", message: /may have happened/ });
});

test("a correction follows only a decline", async (t) => {
  const { refund, calls, once } = await setUp(t);
  assert.equal((await once("a", "declined", { revision: 1 })).nextRevision, 2);
  for (const revision of [0, 3, 201, "2"]) await assert.rejects(once("a", "1", { revision }), Invalid);
  assert.equal((await once("a", "1", { revision: 2 })).nextRevision, 2);
  for (const revision of [1, 2, 3]) await assert.rejects(once("a", "2", { revision }), { name: "Reused", revision: 2 });
  assert.equal((await refund.status("a", { user: "shop", revision: 2 })).value, "re_1");
  await assert.rejects(refund.execute({ grant: "a" }, {}, { check: false, revision: 1 }), Invalid);
  assert.deepEqual(calls, ["declined", "1"]);
});

test("a request replaces its previous revision", async (t) => {
  const { refund, server } = await setUp(t, { approvals: [{ kind: "refund.create" }] });
  const stepOf = ({ nextStep, nextRevision }) => `${nextStep} ${nextRevision}`;
  const ask = (revision) => refund.ask("a", { amount: `${revision}` }, { user: "alice", revision }).then(stepOf);
  assert.deepEqual([await ask(1), await ask(2)], ["retry 2", "retry 3"]);
  assert.equal(stepOf(await refund.withdraw("a", { user: "alice", revision: 2 })), "stop 3");
  await ask(3);
  await server.deny("a/3");
  assert.equal(await ask(3), "stop 3");
});

test("an ended revision leads to its correction", async (t) => {
  const { refund, once } = await setUp(t);
  await once("a", "declined", { revision: 1 });
  const { operationId } = await once("a", "1", { revision: 2 });
  const result = await refund.status("a", { user: "shop" });
  const paid = { revision: 2, status: "done", nextStep: "done", name: "a/2", operationId, value: "re_1" };
  assert.deepEqual(result.otherRevision, { ...paid, newIdSafe: undefined });
  assert.deepEqual([result.nextStep, result.newIdSafe], ["correct", true]);
  assert.match(result.text, /^Revision 2 has succeeded/);
  await assert.rejects(once("a", "declined", { check: true }), { name: "Ended", message: /revision 2 may have/ });
  const ended = await once("a", "declined", { check: true }).catch((error) => error);
  assert.equal(ended.result.otherRevision.value, "re_1");
  assert.doesNotMatch(JSON.stringify(ended), /re_1/); // [S2]

  await once("b", "declined", { revision: 1 });
  await once("b", "1", { revision: 2, user: "other" });
  const { otherRevision } = await refund.status("b", { user: "shop" });
  assert.equal(JSON.stringify(otherRevision), '{"revision":2,"nextStep":"investigate","status":"unknown"}');
});

test("a stop without a revision misses no correction", async (t) => {
  const { pawl, refund } = await setUp(t, { approvals: [{ kind: "refund.create" }] });
  const ask = (user, revision) => refund.ask("a", { amount: `${revision}` }, { user, revision });
  await ask("alice", 1);
  await ask("alice", 2);
  const why = "wrong amount";
  for (const stop of [refund.withdraw.bind(refund), pawl.revoke.bind(pawl)]) {
    await assert.rejects(stop("a", { user: "alice", why }), { name: "Reused", revision: 2 });
    await stop("a", { user: "alice", why, revision: 1 });
  }
  assert.match((await pawl.review("a/2", { user: "bob" })).text, /Corrects: {\s+"name": "a",[^}]+"amount": "1"/);

  await assert.rejects(ask("carol", 3), Reused);
  await pawl.revoke("a", { user: "carol", why, revision: 2 });
  assert.equal((await ask("carol", 3)).status, "waiting");
  await assert.rejects(pawl.revoke("unknown", { user: "carol", why }), Invalid);
});

test("the test server can give each caller its own keys", async (t) => {
  const shared = await setUp(t);
  await shared.once("a", "1");
  await assert.rejects(shared.once("a", "1", { user: "sms" }), { name: "Reused", reason: "used_by_other" });
  const { once } = await setUp(t, { keysPerCaller: ["refund.create"] });
  for (const user of ["mail", "sms"]) assert.equal((await once("a", "1", { user })).status, "done");
});
