// languages_test.go compiles this program, but doesn't run it.

import { type Action, Pawl, type Result } from "pawl-client";

const pawl = new Pawl();
const { value } = await pawl.action("a", { perform: async () => ({ at: new Date(), cents: [1n] }) }).once("a", {});
export const recorded: { at: string; cents: string[] } | undefined = value;
// @ts-expect-error: a Date is recorded as a string
value?.at.toISOString();

// The rest was valid in version 0.3, and must stay valid.
interface Tree {
  state: "open" | "closed";
  data: unknown;
  children?: Tree[];
}
const tree: Action<object, Tree> = pawl.action("b", { perform: (): Tree => ({ state: "open", data: 1 }) });
export const literal: Action<object, { state: "open" }> = pawl.action("c", { perform: () => ({ state: "open" }) });
export const registry: Action<object, unknown>[] = [tree];
export const copy = { ...(await tree.once("a", {})) };
export function run<V>(action: Action<object, V>): Promise<Result<V>> {
  return action.once("a", {});
}
