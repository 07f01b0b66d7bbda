// Runs an example's action for TestADayOfStripeRefunds. Each line of input is a command, which gets one line back.

import { createInterface } from "node:readline";
import { createRefund, Details, findRefund, refundOutcome } from "example";
import { Pawl } from "pawl-client";

const pawl = new Pawl();
const handler = { perform: createRefund, find: findRefund, outcome: refundOutcome, idempotent: true };
const refund = pawl.action("refund.create", { details: Details, ...handler });

createInterface({ input: process.stdin }).on("line", async (line) => {
  const command = JSON.parse(line);
  if (command === null) return console.log(await pawl.recover());
  const result = await refund.once(command.id, command.details, { check: false });
  console.log(result.reason ?? "succeeded", result.duplicateSuspected ?? false);
});
