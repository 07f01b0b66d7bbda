import { appendFile } from "node:fs/promises";

/** Stands for a billing provider that ignores idempotency keys: each call is a credit. */
export async function createCredit(key: string, account: string, amount: string): Promise<string> {
  await appendFile("credits.log", `${amount} to ${account}, key ${key}\n`);
  return `cr_${key.slice(0, 8)}`;
}
