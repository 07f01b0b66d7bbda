// The methods that list and decide requests.

const assert = require("node:assert/strict");
const { readFileSync } = require("node:fs");
const { test } = require("node:test");
const { Invalid, NotAllowed, Pawl } = require("pawl-client");
const { lead, listen, setUp, testdata } = require("./support.cjs");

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
  assert.equal(`${review.text.replace(/^Requested at.*\n/m, "")}\n`, readFileSync(testdata("review.txt"), "utf8"));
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
