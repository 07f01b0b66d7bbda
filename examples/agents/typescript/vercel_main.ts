// Sends Alice's message to a scripted model: node vercel_main.ts ticket-42 alice. Omit the user to resume.

import { readFileSync, writeFileSync } from "node:fs";
import { generateText, type ModelMessage } from "ai";
import { MockLanguageModelV4 } from "ai/test";
import { pawl } from "./credit.ts";
import { toolCalls } from "./script.ts";
import { createCredit, type Request, respond } from "./vercel_tool.ts";

const model = new MockLanguageModelV4({
  async doGenerate({ prompt }) {
    const parts = prompt.flatMap((message) => (message.role === "tool" ? message.content : []));
    const outputs = parts.filter((part) => part.type === "tool-result").map((part) => part.output);
    const text = outputs.map((output) => ("value" in output ? output.value : "")).join("\n");
    const calls = toolCalls(outputs.length).map(
      ({ id, args }) =>
        ({ type: "tool-call", toolCallId: id, toolName: "credit", input: JSON.stringify(args) }) as const,
    );
    return {
      content: calls.length > 0 ? calls : [{ type: "text", text }],
      finishReason: { unified: calls.length > 0 ? "tool-calls" : "stop", raw: undefined },
      usage: {
        inputTokens: { total: 0, noCache: 0, cacheRead: 0, cacheWrite: 0 },
        outputTokens: { total: 0, text: 0, reasoning: 0 },
      },
      warnings: [],
    };
  },
});

const [thread, signedIn] = process.argv.slice(2);
const paused = `${thread}.paused`;

/** Calls the model. If it wants a credit, this function saves the conversation, and returns true. */
async function generate(user: string, messages: ModelMessage[]): Promise<boolean> {
  const result = await generateText({
    model,
    messages,
    tools: { credit: createCredit },
    toolApproval: { credit: "user-approval" },
    telemetry: { isEnabled: false },
  });
  const requests: Request[] = result.content.filter((part) => part.type === "tool-approval-request");
  if (requests.length === 0) console.log(result.text);
  else writeFileSync(paused, JSON.stringify([user, [...messages, ...result.responseMessages], requests]));
  return requests.length > 0;
}

let isPaused = !signedIn || (await generate(signedIn, [{ role: "user", content: "Credit 250.00 to A-1187." }]));
while (isPaused) {
  const [user, messages, requests]: [string, ModelMessage[], Request[]] = JSON.parse(readFileSync(paused, "utf8"));
  const { content, waiting } = await respond(user, thread, requests);
  for (const call of waiting) console.log(`Paused for ${call.operationId}. ${call.text}`);
  if (waiting.length > 0) break;
  isPaused = await generate(user, [...messages, { role: "tool", content }]);
}
await pawl.close();
