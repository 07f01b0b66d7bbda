import { appendFile } from "node:fs/promises";

/** A fake billing provider that ignores idempotency keys: each call creates a credit. */
export async function createCredit(key: string, account: string, amount: string): Promise<string> {
  await appendFile("credits.log", `${amount} to ${account}, key ${key}\n`);
  return `cr_${key.slice(0, 8)}`;
}
