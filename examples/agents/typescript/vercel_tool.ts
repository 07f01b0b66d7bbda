// A tool for the Vercel AI SDK that waits for human approval and runs at most once.
//
// 1. Register the tool under the name "credit", and set its toolApproval to "user-approval".
// 2. Save the user, the messages, and the SDK's approval requests, whose approvalId is the turn's ID.
// 3. Only then call respond to request approval, and poll it until no call is waiting.
//
// If several calls in one model response share an ID, the SDK requests approval only for the last one.

import { type ToolContent, tool } from "ai";
import type { Result } from "pawl-client";
import { ask, Credit, isFinal } from "./credit.ts";

/** A part of the type tool-approval-request in a result's content. */
export type Request = { approvalId: string; toolCall: { toolCallId: string; toolName: string; input: unknown } };

/** It has no execute, because respond supplies the result. */
export const createCredit = tool({
  description: "Credits an amount, such as 250.00, to an account.",
  inputSchema: Credit,
});

/** Asks for each paused credit, and runs the approved ones. If none is waiting, send content with the role tool. */
export async function respond(user: string, thread: string, requests: Request[]) {
  const content: ToolContent = [];
  const waiting: Result[] = [];
  for (const { approvalId, toolCall } of requests) {
    const { toolCallId, toolName, input } = toolCall;
    if (toolName !== "credit") continue;
    const result = await ask({ user, thread, id: approvalId }, toolCallId, Credit.parse(input));
    if (!isFinal(result)) waiting.push(result);
    content.push({ type: "tool-approval-response", approvalId, approved: true });
    content.push({ type: "tool-result", toolCallId, toolName, output: { type: "text", value: result.text } });
  }
  return { content, waiting };
}
