// The scripted models' responses. Set SCRIPT to override them, with each response as a list of tool calls.

type ToolCall = { id: string; args: Record<string, unknown> };

const standard = [[{ id: "call_1", args: { account: "A-1187", amount: "250.00" } }]];
const responses: ToolCall[][] = process.env.SCRIPT ? JSON.parse(process.env.SCRIPT) : standard;

/** Returns the calls that follow this many tool results. After the last, the model repeats the results. */
export function toolCalls(results: number): ToolCall[] {
  for (const calls of responses) {
    if (results === 0) return calls;
    results -= calls.length;
  }
  return [];
}
