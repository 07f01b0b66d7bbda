// The fixtures that the tests share.

const { AsyncLocalStorage } = require("node:async_hooks");
const { once } = require("node:events");
const { createServer } = require("node:http");
const { join } = require("node:path");
const { text } = require("node:stream/consumers");
const { after, before } = require("node:test");
const { Done, Pawl } = require("pawl-client");
const { TemporaryServer } = require("pawl-client/testing");
const { startServer } = require("../dist/temporary.js");

const kind = "test.once";
const alice = { user: "alice", waitMs: 100_000, check: false };
const approvals = [{ kind: "refund.create", role: "lead" }];
const lead = { user: "bob", roles: ["lead"] };
const transaction = new AsyncLocalStorage();

/** The schema and the outcome of an action that accepts any details, and throws unless it has succeeded. */
const declared = {
  details: { "~standard": { version: 1, validate: (value) => ({ value }) } },
  outcome: (record) => new Done(record ?? "nothing"),
};

/** Returns the path of a file that the Python package's tests use too. */
function testdata(name) {
  return join(__dirname, "../../testdata", name);
}

/** Starts one temporary server for the calling file, and points PAWL_SERVER and PAWL_TOKEN to it. */
function useServer() {
  let server;
  for (const name of Object.keys(process.env)) {
    if (name.startsWith("PAWL_")) delete process.env[name];
  }
  before(async () => {
    server = await startServer([], testdata("server.yaml"));
    Object.assign(process.env, { PAWL_SERVER: server.url, PAWL_TOKEN: server.token });
  });
  after(() => server?.stop());
}

/** Registers an action with a new client of the server that useServer has started. */
function action(t, perform, options = {}) {
  const pawl = new Pawl(options);
  t.after(() => pawl.close());
  return pawl.action(kind, { ...declared, perform });
}

/** Binds a new client with one action to its own TemporaryServer. */
async function setUp(t, options = { approvals }, clientOptions = {}) {
  const pawl = new Pawl(clientOptions);
  const transactions = [];
  const perform = async (_, { order }) => {
    transactions.push(transaction.getStore());
    return `re_${order}`;
  };
  const refund = pawl.action("refund.create", { ...declared, perform });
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

module.exports = { action, alice, approvals, declared, kind, lead, listen, setUp, testdata, transaction, useServer };
