// Uses the package as the test commands it. program_test.go describes the messages.

import { createInterface } from "node:readline";
import { Found, NotSent, Pawl, Pending, Refused, TryLater } from "pawl-client";
import { declared } from "./declared.cjs";

const replies = new Map();
const running = new Map();
const clients = new Map();
let calls = 0;

function write(message) {
  console.log(JSON.stringify(message));
}

async function askProvider(kind, name, { key, user, tenant, requestId }, details) {
  const call = ++calls;
  write({ call, kind, function: name, details, key, user, tenant, request_id: requestId });
  const reply = await new Promise((resolve) => replies.set(call, resolve));
  switch (reply.do) {
    case "refuse":
      throw new Refused(reply.reason);
    case "not send":
      throw new NotSent(reply.reason);
    case "try later":
      throw new TryLater(reply.reason);
    case "pend":
      throw new Pending(reply.reason);
    case "return a refusal":
      return new Refused("declined");
    case "fail":
      throw new Error(reply.reason);
    case "return no JSON":
      return Object.assign(reply, { itself: reply });
    case "find":
      return new Found(reply.details, reply.value, { status: reply.status, reason: reply.reason });
    default:
      return reply.value;
  }
}

/** Returns the schema of an action that declares fields, and what its functions read from the details. */
async function declare(fields) {
  if (!fields) return { read: (details) => details };
  const { z } = await import("zod");
  const shape = fields.map((field) => [
    field.replace("?", ""),
    field.endsWith("?") ? z.string().optional() : z.string(),
  ]);
  return {
    schema: z.object(Object.fromEntries(shape)),
    read: (details) => Object.fromEntries(shape.map(([name]) => [name, details[name]])),
  };
}

async function open({ client, server, token, kinds, fields, find, idempotent }) {
  const { schema, read } = await declare(fields);
  const pawl = new Pawl({ server, token });
  const actions = {};
  for (const kind of kinds) {
    actions[kind] = pawl.action(kind, {
      ...declared,
      details: schema ?? declared.details,
      outcome: (record) =>
        record?.failed_id ? new Refused("declined", { providerId: record.failed_id }) : declared.outcome(record),
      perform: (call, details) => askProvider(kind, "perform", call, read(details)),
      find: find ? (call, details) => askProvider(kind, "find", call, read(details)) : undefined,
      idempotent,
    });
  }
  clients.set(client, { pawl, actions });
}

async function obey(command) {
  if (command.do === "open") return open(command);
  const { pawl, actions } = clients.get(command.client);
  if (command.do === "work") return void pawl.work().then(() => process.exit());
  if (command.do in pawl) return { value: await pawl[command.do]({ concurrency: command.concurrency }) };
  const { number, kind, id, details, user, tenant, wait = 0 } = command;
  running.set(number, new AbortController());
  const options = { user, tenant, check: false, waitMs: wait * 1000, signal: running.get(number).signal };
  if (command.compare) options.details = details;
  const grant = command.signed_grant ? { token: command.signed_grant } : { grant: id };
  const args = { ask: [id, details], once: [id, details], execute: [grant, details] }[command.do] ?? [id];
  const result = await actions[kind][command.do](...args, options);
  return {
    ...result,
    operation_id: result?.operationId,
    decided_by: result?.decidedBy,
    canceled_unsent: result?.canceledUnsent,
    new_id_safe: result?.newIdSafe,
  };
}

for await (const line of createInterface({ input: process.stdin })) {
  const command = JSON.parse(line);
  const { number } = command;
  if (command.reply) {
    replies.get(command.reply)(command);
  } else if (command.cancel) {
    running.get(command.cancel).abort();
  } else {
    obey(command).then(
      (result) => write({ number, ...result }),
      (error) => write({ number, error: error.name, text: error.message }),
    );
  }
}
process.exit();
