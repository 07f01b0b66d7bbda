// Sends Alice's message to a scripted model: node openai_main.ts ticket-42 alice. Omit the user to resume.

import { randomUUID } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { Agent, RunState, run, setTracingDisabled } from "@openai/agents";
import { assistantMessage, functionCall, modelResponder, ScriptedModel } from "@openai/agents/testing";
import { pawl, type Turn } from "./credit.ts";
import { createCredit, pending, withDistinctCallIds } from "./openai_tool.ts";
import { toolCalls } from "./script.ts";

setTracingDisabled(true);

const step = modelResponder(({ request }) => {
  const items = typeof request.input === "string" ? [] : request.input;
  const outputs = items.filter((item) => item.type === "function_call_result").map((item) => item.output);
  const results = outputs.map((output) => (typeof output === "object" && "text" in output ? output.text : output));
  const calls = toolCalls(results.length).map(({ id, args }) => functionCall("create_credit", args, { callId: id }));
  return calls.length > 0 ? calls : [assistantMessage(results.join("\n"))];
});
const model = withDistinctCallIds(new ScriptedModel(Array(10).fill(step)));
const support = (turn: Turn) => new Agent({ name: "support", model, tools: [createCredit(turn)] });

const [thread, user] = process.argv.slice(2);
const paused = `${thread}.paused`;
if (user) {
  const turn = { user, thread, id: randomUUID() };
  const result = await run(support(turn), "Credit 250.00 to A-1187.");
  writeFileSync(paused, JSON.stringify([turn, result.state.toString()]));
}
while (true) {
  const [turn, saved]: [Turn, string] = JSON.parse(readFileSync(paused, "utf8"));
  const agent = support(turn);
  const state = await RunState.fromString(agent, saved);
  const waiting = await pending(turn, state);
  for (const call of waiting) console.log(`Paused for ${call.operationId}. ${call.text}`);
  if (waiting.length > 0) break;
  const result = await run(agent, state);
  if (result.interruptions.length === 0) {
    console.log(result.finalOutput);
    break;
  }
  writeFileSync(paused, JSON.stringify([turn, result.state.toString()]));
}
await pawl.close();
