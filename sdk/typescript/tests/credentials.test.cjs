// Real HTTP clients attach their request, and so its token, to a response or an error.

const assert = require("node:assert/strict");
const { randomUUID } = require("node:crypto");
const { test } = require("node:test");
const axios = require("axios");
const gaxios = require("gaxios");
const { Done } = require("pawl-client");
const superagent = require("superagent");
const { action, alice, listen, useServer } = require("./support.cjs");

useServer();

const marker = "sk_marker";
const headers = { authorization: `Bearer ${marker}`, "x-api-key": marker };
const quiet = { logger: { warn() {} } };

// keepsId matches the cases whose result has the provider's ID. A circular response keeps only its primitive fields.
const clients = {
  "axios over http": { post: (url) => axios.post(url, {}, { headers, adapter: "http" }), keepsId: /^$/ },
  "axios over fetch": { post: (url) => axios.post(url, {}, { headers, adapter: "fetch" }), keepsId: /200/ },
  superagent: { post: async (url) => superagent.post(url).set(headers).send({}), keepsId: /./ },
  got: {
    post: async (url) => (await import("got")).default.post(url, { headers, json: {} }),
    keepsId: /200 (plain|Done)/,
  },
  "got with a password": {
    post: async (url) => (await import("got")).default.post(url, { username: "shop", password: marker }),
    keepsId: /200 (plain|Done)/,
  },
  gaxios: { post: (url) => gaxios.request({ url, method: "POST", headers, data: { password: marker } }), keepsId: /./ },
};

const forms = {
  plain: (call) => call.catch((error) => error),
  Done: async (call) => new Done(await call.catch((error) => error)),
  allSettled: (call) => Promise.allSettled([call]),
};

for (const [name, { post, keepsId }] of Object.entries(clients)) {
  test(`no result of ${name} has the token`, async (t) => {
    const results = {};
    for (const status of [200, 402]) {
      const { url } = await listen(t, (_, response) => {
        response.writeHead(status, { "content-type": "application/json", connection: "close" }).end('{"id":"re_1"}');
      });
      const pay = action(t, (_, { form }) => forms[form](post(url)), quiet);
      for (const form of Object.keys(forms)) {
        const id = randomUUID();
        await pay.once(id, { form }, alice);
        const stored = await pay.once(id, { form }, alice); // a retry reads the store
        assert.equal(stored.status, "done", `${status} ${form}`);
        results[`${status} ${form}`] = JSON.stringify(stored);
      }
    }
    const formsWith = (text) => Object.keys(results).filter((form) => results[form].includes(text));
    assert.deepEqual(
      formsWith("re_1"),
      Object.keys(results).filter((form) => keepsId.test(form)),
    );
    assert.deepEqual(formsWith(marker), []);
  });
}

test("plain JSON that describes a request keeps every field", async (t) => {
  const payment = {
    id: "pay_1",
    receipt: "https://guest:17@shop.example/receipt",
    request: { method: "card", headers: { reference: "17" } },
  };
  const result = await action(t, () => payment).once(randomUUID(), {}, alice);
  assert.deepEqual(result.value, payment);
});

test("a result without a field for a request is encoded once", async (t) => {
  const toJSON = t.mock.fn(() => "body");
  await action(t, () => ({ headers: {}, body: { toJSON } })).once(randomUUID(), {}, alice);
  assert.equal(toJSON.mock.callCount(), 1);
});

test("the search for a request lists the keys of no buffer or array", async (t) => {
  const size = 1017;
  const response = { headers: {}, options: {}, body: Buffer.alloc(size), bytes: new Uint8Array(size) };
  const spies = ["keys", "entries", "getOwnPropertyDescriptors"].map((name) => t.mock.method(Object, name));
  const result = await action(t, () => response).once(randomUUID(), {}, alice);
  const listed = spies.flatMap((spy) => spy.mock.calls).filter((call) => call.arguments[0].length === size);
  assert.equal(listed.length, 0);
  assert.equal(result.value.body.data.length, size);
});
