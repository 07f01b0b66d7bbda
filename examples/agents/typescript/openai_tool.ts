// A tool for the OpenAI Agents SDK that waits for human approval and runs at most once.
//
// 1. Wrap the agent's model in withDistinctCallIds. It looks for earlier IDs in the model's input, so trim the history
//    only between runs.
// 2. Create the tool with a Turn that has a new ID for each run. Use the same Turn when you resume.
// 3. If a run has interruptions, save its state and the Turn. Call pending immediately to request approval, and then
//    poll it. When it returns an empty list, run the agent with the state.
//
// pending runs an approved credit before the SDK calls the tool, so a tool guardrail can't stop it. Put such checks in
// the action instead.

import { type Agent, type AgentOutputItem, type Model, type ModelRequest, type RunState, tool } from "@openai/agents";
import { type Result, Unavailable } from "pawl-client";
import { ask, Credit, isFinal, type Turn } from "./credit.ts";

export const createCredit = (turn: Turn) =>
  tool({
    name: "create_credit",
    description: "Credits an amount, such as 250.00, to an account.",
    parameters: Credit,
    needsApproval: true,
    // An error ends the run, which you resume again. A model would take it for "nothing happened", and call again.
    errorFunction: null,
    async execute(input, _, call) {
      const result = await ask(turn, call?.toolCall?.callId ?? "", input);
      // The action ran in pending, but Pawl may not have recorded its outcome yet.
      if (!isFinal(result)) throw new Unavailable(result.text);
      return result.text;
    },
  });

/** Asks for each paused credit, and runs the approved ones. Returns those for which the run must still wait. */
export async function pending(turn: Turn, state: RunState<unknown, Agent>): Promise<Result[]> {
  const results = [];
  for (const item of state.getInterruptions()) {
    if (item.rawItem.type !== "function_call" || item.name !== "create_credit") continue;
    const input = parse(item.rawItem.arguments);
    if (!input) {
      state.reject(item);
      continue;
    }
    const result = await ask(turn, item.rawItem.callId, input);
    if (!isFinal(result)) results.push(result);
    else state.approve(item); // The tool only returns the recorded result, or the refusal.
  }
  return results;
}

function parse(json: string): Credit | undefined {
  try {
    return Credit.parse(JSON.parse(json));
  } catch {
    return undefined;
  }
}

/** Renames a call whose ID the model's input has. The SDK would skip it as the earlier call, or end the run. */
export function withDistinctCallIds(model: Model): Model {
  const rename = ({ input }: ModelRequest, output: AgentOutputItem[]) => {
    const used = new Set([...input].map((item) => typeof item === "object" && "callId" in item && item.callId));
    for (const item of output) {
      if (item.type !== "function_call") continue;
      while (!item.callId || used.has(item.callId)) item.callId += used.size;
      used.add(item.callId);
    }
  };
  return {
    async getResponse(request) {
      const response = await model.getResponse(request);
      rename(request, response.output);
      return response;
    },
    async *getStreamedResponse(request) {
      for await (const event of model.getStreamedResponse(request)) {
        if (event.type === "response_done") rename(request, event.response.output);
        yield event;
      }
    },
  };
}
