// How an action's result is recorded and read.

const assert = require("node:assert/strict");
const { randomUUID } = require("node:crypto");
const { test } = require("node:test");
const { decodeResult, fromOperation } = require("../dist/translate.js");
const { action, alice, useServer } = require("./support.cjs");

useServer();

test("results of common types", async (t) => {
  const results = [{ cents: 2n ** 70n, day: new Date(0) }, "\ud800", () => {}];
  const recorded = [
    { cents: "1180591620717411303424", day: "1970-01-01T00:00:00.000Z" },
    "\ud800",
    "<not recorded: function>",
  ];
  const pick = action(t, (_, { i }) => results[i], { logger: { warn() {} } });
  for (const [i, value] of recorded.entries()) {
    const result = await pick.once(randomUUID(), { i }, alice);
    assert.deepEqual([result.status, result.value], ["done", value]);
  }
});

test("a field that isn't data becomes a marker", async (t) => {
  const cycle = { authorization: "secret" };
  cycle.request = { cycle };
  const fields = { rate: Number.NaN, response: new Response(), client: { key: "secret", send() {} }, cycle };
  fields.api = new (class Api {
    key = "secret";
  })();
  const amount = new (class Decimal {
    toJSON = () => "2.50";
  })();
  const pay = action(t, () => ({ id: "re_1", amount, ...fields }), { logger: { warn() {} } });
  const { status, value } = await pay.once(randomUUID(), {}, alice);
  assert.equal(status, "done");
  assert.deepEqual(value, {
    id: "re_1",
    amount: "2.50",
    rate: "<not recorded: number>",
    response: "<not recorded: Response>",
    client: "<not recorded: Object>",
    cycle: "<not recorded: Object>",
    api: "<not recorded: Api>",
  });
});

test("a large Uint8Array becomes a marker", async (t) => {
  const download = action(t, () => ({ id: "re_1", pdf: new Uint8Array(20 << 20) }), { logger: { warn() {} } });
  const { status, value } = await download.once(randomUUID(), {}, alice);
  assert.deepEqual([status, value], ["done", { id: "re_1", pdf: "<not recorded: Uint8Array>" }]);
});

test("a result is decoded whenever it is JSON", () => {
  const parts = ["", " ", "\n", "-", "0", "12", ".", "e", "E+", "true", "false", "null", '"a"', "[]", "{}", "x"];
  let texts = [""];
  for (let i = 0; i < 4; i++) texts = texts.flatMap((text) => parts.map((part) => text + part));
  for (const text of new Set(texts.filter(Boolean))) {
    let expected = text;
    try {
      expected = JSON.parse(text);
    } catch {
      // It stays text.
    }
    assert.deepEqual(decodeResult(text), expected);
  }
});

test("a bare ID keeps every character", () => {
  const read = (result) => fromOperation({ id: "1", status: "succeeded", next_step: "done", result }).value;
  for (const text of ["123456789012345678901", "9007199254740993", "1e5", "12e345", "1.10", "-0", "007", "42", "4.5"]) {
    assert.equal(String(read(text)), text);
  }
  assert.deepEqual([read("42"), read("250.0")], [42, 250]);
  for (const text of ["5e-05", "0.00005", "-1.5e-07", "1e-7", "1e-10", "1e+16", "1.5e+21", "-0.0", "0.0001"]) {
    assert.equal(read(text), JSON.parse(text)); // as either package records it
  }
  for (const text of ["5e-5", "5e-005", "0.000050", "0.0000001", "1e+5", "1861234567890123520", "1700000000.123400"]) {
    assert.equal(read(text), text);
  }
});
