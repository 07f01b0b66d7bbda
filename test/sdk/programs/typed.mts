// languages_test.go compiles this program, but doesn't run it.

import { type Action, Done, Found, Pawl, Pending, Refused, type Result, type Schema } from "pawl-client";

const pawl = new Pawl();
declare const details: Schema<object>;
declare const Order: Schema<{ order: string }>;
const dated = pawl.action("a", {
  details,
  perform: () => 1n,
  outcome: (n) => new Done({ at: new Date(), cents: [n] }),
});
const { value } = await dated.once("a", {}, { check: false });
export const recorded: { at: string; cents: string[] } | undefined = value;
// @ts-expect-error: a Date is recorded as a string
value?.at.toISOString();

type Payout = { id: string; status: string };
declare function fetchPayout(key: string): Promise<Payout | undefined>;
const payout = pawl.action("d", {
  details: Order,
  perform: async (call, { order }: { order: string }): Promise<Payout> => ({ id: call.key, status: order }),
  find: async (call, details) => (details.order ? fetchPayout(call.key) : new Found({}, { id: "", status: "" })),
  outcome({ id, status }) {
    if (status === "paid") return new Done(id);
    if (status === "failed") return new Refused(status);
    if (status === "pending") return new Pending(id);
  },
});
const paid = await payout.once("a", { order: "17" }, { check: false });
export const payoutId: string = paid.status === "done" ? paid.value : "";
// @ts-expect-error: the value is what Done holds, not the record
paid.value?.status;
const awaited = pawl.action("payout.awaited", {
  details,
  perform: () => "a",
  outcome: (id) => new Done(Promise.resolve(id)),
});
export const awaitedId: string | undefined = (await awaited.once("a", {}, { check: false })).value;
// @ts-expect-error: outcome must wrap the result in Done
pawl.action("e", { details, perform: () => "po_1", outcome: (id: string) => id });
// @ts-expect-error: a Map isn't plain data
new Done({ rates: new Map() });

// The type parameters are optional.
interface Tree {
  state: "open" | "closed";
  data: unknown;
  children?: Tree[];
}
const tree: Action<object, Tree> = pawl.action("b", {
  details,
  perform: (): Tree => ({ state: "open", data: 1 }),
  outcome: (record) => new Done(record),
});
export const literal: Action<object, { state: "open" }> = pawl.action("c", {
  details,
  perform: () => ({ state: "open" as const }),
  outcome: (record) => new Done(record),
});
export const registry: Action<object, unknown>[] = [tree];
export const copy = { ...(await tree.once("a", {}, { check: false })) };
export function run<V>(action: Action<object, V>): Promise<Result<V>> {
  return action.once("a", {}, { check: false });
}

// @ts-expect-error: check is required
await payout.once("a", { order: "17" }, { user: "shop" });
export const checked: "done" = (await payout.once("a", { order: "17" }, { check: true })).status;

// Only a best-effort action has the status maybe_done.
const email = pawl.action("e", { details, bestEffort: true, perform: () => "m_1", outcome: (id) => new Done(id) });
export const isLost = (await email.once("a", {}, { check: false })).status === "maybe_done";
// @ts-expect-error: a payout can't have that status
export const isLostPayout = (await payout.once("a", { order: "17" }, { check: false })).status === "maybe_done";
