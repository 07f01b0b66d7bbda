// The refund action for Stripe, with its SDK. See docs/guides/web-service.md.

import { type Call, Done, NotSent, Pending, Refused } from "pawl-client";
import Stripe from "stripe";
import { z } from "zod";

/** Register this as the action's details, because another version of the service can have requested them. */
export const Details = z.object({ payment_intent: z.string(), amount: z.int().positive(), currency: z.string() });
export type Details = z.infer<typeof Details>;
export type Refund = { id: string };

function newClient(call: Call): Stripe {
  const url = new URL(process.env.STRIPE_URL ?? "https://api.stripe.com");
  return new Stripe(process.env.STRIPE_API_KEY ?? "", {
    protocol: url.protocol === "http:" ? "http" : "https",
    host: url.hostname,
    port: url.port || undefined,
    timeout: Math.ceil(call.timeoutMs / 2), // the action makes two requests
    maxNetworkRetries: 0,
  });
}

export async function createRefund(call: Call, { payment_intent, amount, currency }: Details): Promise<Stripe.Refund> {
  if (!amount) throw new NotSent("the amount is missing"); // Stripe would refund the whole payment
  const stripe = newClient(call);
  const payment = await stripe.paymentIntents.retrieve(payment_intent).catch((error) => {
    if (isDecline(error)) throw new Refused(`Stripe rejected the payment's ID: ${error.code}`);
    throw new NotSent("couldn't read the payment");
  });
  // A refund always has its payment's currency.
  if (payment.currency !== currency.toLowerCase()) throw new Refused("the payment has another currency");
  const params = { payment_intent, amount, metadata: { operation: call.key } };
  return stripe.refunds.create(params, { idempotencyKey: call.key }).catch((error) => {
    // The SDK retries after a closed connection despite maxNetworkRetries, so even a 429 doesn't justify NotSent.
    throw isDecline(error) ? new Refused(`Stripe declined the refund: ${error.code}`) : error;
  });
}

/** A gateway can send these statuses after Stripe has acted, but not with Stripe's error types. */
function isDecline({ statusCode = 0, rawType = "" }): boolean {
  return [400, 402, 404].includes(statusCode) && ["invalid_request_error", "card_error"].includes(rawType);
}

export async function findRefund(call: Call, { payment_intent }: Details): Promise<Stripe.Refund | undefined> {
  for await (const refund of newClient(call).refunds.list({ payment_intent, limit: 100 })) {
    if (refund.metadata?.operation === call.key) return refund;
  }
  return undefined;
}

export function refundOutcome({ id, status }: Stripe.Refund): Done<Refund> | Refused | Pending | undefined {
  if (status === "succeeded") return new Done({ id });
  if (status === "failed" || status === "canceled") return new Refused("the refund failed");
  if (status === "pending" || status === "requires_action") return new Pending(id);
  return undefined; // an unexpected status leaves the outcome unknown
}
