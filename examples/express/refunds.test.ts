import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { type TestContext, test } from "node:test";
import { type Call, Done, NotSent, Refused } from "pawl-client";
import { createRefund, refundOutcome } from "./refunds.js";

const { signal } = new AbortController();
const call: Call = { key: "key-1", timeoutMs: 10_000, signal, user: "alice", tenant: undefined, attempt: 1 };
const details = { order: "17", amount: "40.00", currency: "USD" };

async function mockBilling(t: TestContext, status: number): Promise<void> {
  const server = createServer((request, response) => {
    const record = { id: `re_${request.headers["idempotency-key"]}`, status: "succeeded" };
    response.writeHead(status).end(JSON.stringify(record));
  });
  t.after(() => server.close());
  await once(server.listen(0, "127.0.0.1"), "listening");
  process.env.BILLING_URL = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

test("sends the idempotency key", async (t) => {
  await mockBilling(t, 201);
  assert.deepEqual(refundOutcome(await createRefund(call, details)), new Done({ id: "re_key-1" }));
});

test("reports a decline", async (t) => {
  await mockBilling(t, 402);
  await assert.rejects(createRefund(call, details), Refused);
});

for (const status of [401, 429]) {
  test(`reports the status ${status} as not sent`, async (t) => {
    await mockBilling(t, status);
    await assert.rejects(createRefund(call, details), NotSent);
  });
}
