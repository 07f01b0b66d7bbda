// Real HTTP clients attach their request, and so its token, to a response or an error.

const assert = require("node:assert/strict");
const { randomUUID } = require("node:crypto");
const { test } = require("node:test");
const axios = require("axios");
const gaxios = require("gaxios");
const superagent = require("superagent");
const { action, alice, listen, useServer } = require("./support.cjs");

useServer();

const marker = "sk_marker";
const headers = { authorization: `Bearer ${marker}`, "x-api-key": marker };
const quiet = { logger: { warn() {} } };

const clients = {
  "axios over http": (url) => axios.post(url, {}, { headers, adapter: "http" }),
  "axios over fetch": (url) => axios.post(url, {}, { headers, adapter: "fetch" }),
  superagent: async (url) => superagent.post(url).set(headers).send({}),
  got: async (url) => (await import("got")).default.post(url, { headers, json: {} }),
  "got with a password": async (url) => (await import("got")).default.post(url, { username: "shop", password: marker }),
  gaxios: (url) => gaxios.request({ url, method: "POST", headers, data: { password: marker } }),
};

const forms = {
  plain: (call) => call.catch((error) => error),
  allSettled: (call) => Promise.allSettled([call]),
};

for (const [name, post] of Object.entries(clients)) {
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
    const leaks = Object.keys(results).filter((form) => results[form].includes(marker));
    assert.deepEqual(leaks, []);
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
