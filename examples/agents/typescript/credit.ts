// The action that the tools request approval for. Requires PAWL_SERVER and PAWL_TOKEN.

import { createHash } from "node:crypto";
import { Done, Invalid, Pawl, Pending, Refused, type Result } from "pawl-client";
import { z } from "zod";
import * as billing from "./billing.ts";

export const Credit = z.object({ account: z.string(), amount: z.string() });
export type Credit = z.infer<typeof Credit>;

/** One turn of a conversation. The user comes from your sign-in. Save it along with the paused calls. */
export type Turn = { user: string; thread: string; id: string };

export const pawl = new Pawl();

const credit = pawl.action("credit.create", {
  details: Credit,
  perform: (call, { account, amount }) => billing.createCredit(call.key, account, amount),
  outcome({ id, status }) {
    if (status === "succeeded") return new Done(id);
    if (status === "failed") return new Refused("the credit failed", { providerId: id });
    if (status === "pending") return new Pending(id);
    return undefined; // an unexpected status leaves the outcome unknown
  },
});

/** Asks for approval in the user's name, and creates the credit if it is approved and hasn't run yet. */
export async function ask(turn: Turn, callId: string, { account, amount }: Credit): Promise<Result<string>> {
  // Without a user, the agent would be the requester.
  if (!turn.user || !turn.id) throw new Error("a tool call needs the person who ordered it, and the ID of its turn");
  // A hash is a valid ID, whatever the model sends.
  const name = JSON.stringify([turn.thread, turn.id, callId, account, amount]);
  const id = createHash("sha256").update(name).digest("hex").slice(0, 32);
  try {
    return await credit.ask(id, { account, amount }, { user: turn.user, why: `in the conversation ${turn.thread}` });
  } catch (error) {
    // A proxy can reject a call for a request that exists.
    if (!(error instanceof Invalid) || (await credit.status(id, { user: turn.user }))) throw error;
    // The model can correct its arguments.
    return { status: "refused", nextStep: "correct", text: `Nothing happened: ${error.message}` };
  }
}

/** The model must get only final results. After any other, it would call the tool again, as a new request. */
export const isFinal = (result: Result) => result.status === "done" || result.status === "refused";
