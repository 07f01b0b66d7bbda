// Runs one refund at the provider in its argument, and then recovers it. causes_test.go runs it.

import { NotSent, Pawl } from "pawl-client";
import { declared } from "./declared.cjs";

class HTTPError extends Error {}

const pawl = new Pawl();
const [provider, timeout, fault] = process.argv.slice(2);
const hang = () => new Promise((resolve) => setTimeout(resolve, 3_600_000));
const hangOnce = ({ attempt }, details) => (attempt === 2 ? hang() : details);
const refund = pawl.action("refund.create", {
  ...declared,
  timeoutMs: timeout * 1000,
  find: fault === "a hung lookup" ? hangOnce : undefined,
  async perform({ signal }, { order }) {
    if (fault === "a hung action") await hang();
    const response = await fetch(provider, { method: "POST", body: order, signal }).catch((error) => {
      throw error.cause?.code === "ECONNREFUSED" ? new NotSent("no connection") : error;
    });
    if (!response.ok) throw new HTTPError(await response.text());
    return (await response.json()).id;
  },
});

await refund.once("17", { order: "confidential" }, { check: false });
console.error("Execute: returned");
await pawl.work();
