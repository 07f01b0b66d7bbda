// The action option `details`, with three real schema libraries. languages_test.go runs it.

const assert = require("node:assert/strict");
const { randomUUID } = require("node:crypto");
const { test } = require("node:test");
const { Invalid, Pawl, Reused, Unavailable } = require("pawl-client");
const { declared } = require("./declared.cjs");

const alice = { user: "alice", waitMs: 100_000, check: false };
const secret = "4111-1111";

function deploy(t, details, options = {}) {
  const pawl = new Pawl(options);
  t.after(() => pawl.close());
  const calls = [];
  const action = pawl.action("node.once", { ...declared, details, perform: (_, received) => calls.push(received) });
  return { action, calls };
}

/** Returns, for each library, a schema that accepts { card } unchanged, and those that don't, by the field at fault. */
async function schemas() {
  const [{ z }, v, { type }] = await Promise.all([import("zod"), import("valibot"), import("arktype")]);
  return {
    Zod: {
      exact: z.object({ card: z.string() }),
      misfits: [
        ["amount", z.object({ card: z.string(), amount: z.number() })],
        ["note", z.object({ card: z.string(), note: z.string().default("") })],
        ["card", z.object({ card: z.coerce.boolean() })],
        ["card", z.object({ card: z.literal("none") })],
        ["card", z.object({})],
        ["card", z.strictObject({})],
      ],
    },
    Valibot: {
      exact: v.objectAsync({ card: v.string() }),
      misfits: [
        ["amount", v.object({ card: v.string(), amount: v.number() })],
        ["note", v.object({ card: v.string(), note: v.optional(v.string(), "") })],
        ["card", v.object({ card: v.pipe(v.string(), v.transform(Number.parseInt)) })],
        ["card", v.object({ card: v.literal("none") })],
        ["card", v.object({})],
      ],
    },
    ArkType: {
      exact: type({ "+": "reject", card: "string" }),
      misfits: [
        ["amount", type({ card: "string", amount: "number" })],
        ["note", type({ card: "string", note: "string = ''" })],
        ["card", type({ card: type("string").pipe((card) => card.length) })],
        ["card", type({ card: "'none'" })],
        ["card", type({ "+": "reject" })],
        ["card", type({ "+": "delete" })],
      ],
    },
  };
}

test("a schema rejects new work that it would change, and names the field but no value", async (t) => {
  for (const [library, { misfits }] of Object.entries(await schemas())) {
    for (const [field, schema] of misfits) {
      const { action, calls } = deploy(t, schema);
      const error = await action.once(randomUUID(), { card: secret }, alice).catch((thrown) => thrown);
      assert.ok(error instanceof Invalid, `${library}, ${field}: ${error}`);
      assert.ok(error.message.includes(`"${field}"`) && !error.message.includes("4111"), error.message);
      assert.deepEqual(calls, []);
    }
  }
});

test("a retry gets its result after the schema changed", async (t) => {
  for (const { exact, misfits } of Object.values(await schemas())) {
    const [id, before, after] = [randomUUID(), deploy(t, exact), deploy(t, misfits[0][1])];
    assert.equal((await before.action.once(id, { card: secret }, alice)).status, "done");
    assert.equal((await after.action.once(id, { card: secret }, alice)).value, 1);
    await assert.rejects(after.action.once(id, { card: "other" }, alice), Reused);
    assert.deepEqual([before.calls, after.calls], [[{ card: secret }], []]);
  }
});

test("a schema that throws rejects the details", async (t) => {
  const validate = () => {
    throw new Error(secret);
  };
  const { action } = deploy(t, { "~standard": { version: 1, validate } });
  const isSafe = (error) => error instanceof Invalid && !error.message.includes(secret);
  await assert.rejects(action.once(randomUUID(), { card: secret }, alice), isSafe);
});

test("a rejection isn't final if the server can't be asked", async (t) => {
  const { Zod } = await schemas();
  const { action } = deploy(t, Zod.misfits[0][1], { token: "an-expired-token-0123456789abcdef" });
  await assert.rejects(action.once(randomUUID(), { card: secret }, alice), Unavailable);
});
