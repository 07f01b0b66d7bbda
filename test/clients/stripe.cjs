// Makes calls with stripe-node to the test's server, and prints how each one ended.
// Usage: node stripe.cjs PORT
const Stripe = require("stripe");

const stripe = new Stripe("alice", {
  host: "127.0.0.1",
  port: Number(process.argv[2]),
  protocol: "http",
  telemetry: false,
  maxNetworkRetries: 2,
});

async function ending(call) {
  try {
    const result = await call;
    return result.lastResponse.headers["idempotent-replayed"] ? `${result.id}, replayed` : result.id;
  } catch (error) {
    return `${error.type} ${error.statusCode}: ${error.code}`;
  }
}

// The header tells the server what goes wrong at the first try. Unless a call has a key, stripe-node makes one.
function refund(trouble, amount = 5, options = {}) {
  return ending(stripe.refunds.create({ amount }, { ...options, headers: { Trouble: trouble } }));
}

function upload() {
  const file = { data: Buffer.from("book"), name: "invoice.txt", type: "text/plain" };
  const options = { idempotencyKey: "upload", headers: { Trouble: "upload" } };
  return ending(stripe.files.create({ purpose: "dispute_evidence", file }, options));
}

async function main() {
  const troubles = ["lost", "busy", "slow", "error", "panic"];
  const endings = await Promise.all(troubles.map((trouble) => refund(trouble)));
  const report = Object.fromEntries(troubles.map((trouble, i) => [trouble, endings[i]]));
  await refund("reused", 5, { idempotencyKey: "reused" });
  report.reused = await refund("reused", 6, { idempotencyKey: "reused" });
  await upload();
  report.upload = await upload();
  // stripe-node leaves the response before a retry unread, and its socket would keep Node.js running until the timeout.
  process.stdout.write(JSON.stringify(report), () => process.exit());
}

main();
