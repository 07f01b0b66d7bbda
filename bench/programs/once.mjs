// Performs actions in slices. For each line "WAY CALLERS SECONDS", it prints how many ran per second.

import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { Agent, request } from "node:http";
import { createInterface } from "node:readline";

const { Done, Pawl } = await import(process.argv[2]);

const details = { account: "A-1187", amount: "250.00" };
const headers = { Authorization: `Bearer ${process.env.PAWL_TOKEN}`, "Content-Type": "application/json" };
const agent = new Agent({ keepAlive: true });
const credit = async () => ({ id: "cr_8812" });
const schema = { "~standard": { version: 1, validate: (value) => ({ value }) } };
const outcome = (record) => new Done(record);
const action = new Pawl().action("credit.create", { details: schema, perform: credit, find: credit, outcome });

function post(path, body, headers) {
  return new Promise((resolve, reject) => {
    const sending = request(process.env.PAWL_SERVER + path, { method: "POST", agent, headers }, (response) => {
      const chunks = [];
      response.on("data", (chunk) => chunks.push(chunk));
      response.on("end", () => resolve(JSON.parse(Buffer.concat(chunks))));
    });
    sending.on("error", reject).end(JSON.stringify(body));
  });
}

async function byHand() {
  const intent = { kind: "credit.create", details };
  const admission = { under: { key: randomUUID() }, intent, caller: { principal: "alice" }, start: true };
  const { operation, task } = await post("/v1/tasks", admission, { ...headers, "Pawl-Attempt": randomUUID() });
  const outcome = { status: "succeeded", result: JSON.stringify(await credit()) };
  const reported = await post(`/v1/tasks/${operation.id}/report`, { token: task.token, outcome }, headers);
  assert.equal(reported.status, "succeeded");
}

async function withPackage() {
  assert.equal((await action.once(randomUUID(), details, { user: "alice", check: true })).status, "done");
}

for await (const line of createInterface({ input: process.stdin })) {
  const [way, callers, seconds] = line.split(" ");
  const begun = performance.now();
  let count = 0;
  const repeat = async () => {
    while (performance.now() < begun + seconds * 1000) {
      await (way === "hand" ? byHand() : withPackage());
      count++;
    }
  };
  await Promise.all(Array.from({ length: Number(callers) }, repeat));
  console.log((count / (performance.now() - begun)) * 1000);
}
