import { appendFile } from "node:fs/promises";

export type CreditRecord = { id: string; status: string };

/** A fake billing provider that ignores idempotency keys: each call creates a credit. */
export async function createCredit(key: string, account: string, amount: string): Promise<CreditRecord> {
  await appendFile("credits.log", `${amount} to ${account}, key ${key}\n`);
  return { id: `cr_${key.slice(0, 8)}`, status: "succeeded" };
}
