// The rules for IDs and user names.

import { Invalid } from "./errors.js";

export function checkName(what: string, name: unknown): void {
  if (typeof name !== "string" || name === "" || Buffer.byteLength(name) > 255 || /\p{Cs}/u.test(name)) {
    throw new Invalid(`${what} must be a string with 1 to 255 bytes of UTF-8`);
  }
}

export function reviewPath(id: string): string {
  // Escape slashes and dots, so that an ID such as ".." can't select another path.
  return `/v1/approvals/${encodeURIComponent(id).replaceAll(".", "%2E")}`;
}
