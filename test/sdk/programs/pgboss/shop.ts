// The records and actions that the queue guide's pg-boss job imports. Each order's name says how its provider behaves.

import { Done, Pawl, Refused } from "pawl-client";
import { z } from "zod";

export const pawl = new Pawl();
export const calls: string[] = [];
export const refunded: string[] = [];
let checksOfUnwanted = 0;

export const orders = {
  markRefunded: async (order: string, _id: string) => refunded.push(order),
  // The order "unwanted" is canceled while its job waits after the decline.
  stillNeedsRefund: async (order: string) => order !== "unwanted" || checksOfUnwanted++ === 0,
};

export const refund = pawl.action("refund.create", {
  details: z.object({ order: z.string(), amount: z.string() }),
  perform(_call, { order }) {
    const isFirst = !calls.includes(order);
    calls.push(order);
    if (order === "stolen") throw new Refused("stolen_card");
    if (isFirst && (order === "poor" || order === "unwanted")) throw new Refused("insufficient_funds");
    if (isFirst && order === "lost") throw new Error("the connection was reset");
    return `re_${order}`;
  },
  outcome: (id) => new Done(id),
});

export const receipt = pawl.action("receipt.send", {
  details: z.object({ order: z.string() }),
  bestEffort: true,
  perform(_call, { order }) {
    calls.push(`receipt for ${order}`);
    if (order === "paid") throw new Error("the connection was reset");
    return "sent";
  },
  outcome: (id) => new Done(id),
});
