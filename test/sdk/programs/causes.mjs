// Runs one refund at the provider in its argument, and then recovers it. causes_test.go runs it.

import { NotSent, Pawl } from "pawl-client";

class HTTPError extends Error {}

const pawl = new Pawl();
const [provider, timeout] = process.argv.slice(2);
const refund = pawl.action("refund.create", {
  timeoutMs: timeout * 1000,
  async perform({ signal }, { order }) {
    const response = await fetch(provider, { method: "POST", body: order, signal }).catch((error) => {
      throw error.cause?.code === "ECONNREFUSED" ? new NotSent("no connection") : error;
    });
    if (!response.ok) throw new HTTPError(await response.text());
    return (await response.json()).id;
  },
});

await refund.once("17", { order: "confidential" });
await pawl.work();
