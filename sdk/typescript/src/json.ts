// Checks and compares details, and converts results.

import { createHash } from "node:crypto";
import { Invalid } from "./errors.js";

export type Details = Record<string, unknown>;

const deepest = 64;
const largestResult = 64 << 10;
const longestReason = 1 << 10;

// The server refuses a body with U+0000, a surrogate, or a noncharacter. It would then never record the outcome.
const refused = /[\0\p{Cs}\p{Noncharacter_Code_Point}]/gu;

/** Reports whether a value is an ordinary object, unlike an array, a Map, or a Date. */
export function isRecord(value: unknown): value is Details {
  return Object.prototype.toString.call(value) === "[object Object]";
}

/** Returns a copy of details. Throws Invalid if JSON would change them. */
export function copyDetails(details: unknown): Details {
  if (!isRecord(details)) throw new Invalid("the details must be an object");
  return copy(details, 0) as Details;
}

function copy(value: unknown, depth: number): unknown {
  if (value === null || typeof value === "string" || typeof value === "boolean") return value;
  if (typeof value === "number") {
    if (Math.abs(value) <= Number.MAX_SAFE_INTEGER) return value; // not true of NaN
    throw new Invalid("the details have a number that readers of JSON could change; write it as a string");
  }
  if (depth > deepest) throw new Invalid("the details are nested too deeply, or contain themselves");
  if (Array.isArray(value)) return Array.from(value, (item) => copy(item, depth + 1));
  if (!isRecord(value) || typeof value.toJSON === "function") {
    throw new Invalid(`the details have a value of the type ${typeName(value)}; write it as a string`);
  }
  const fields = Object.entries(value).filter(([, item]) => item !== undefined);
  return Object.fromEntries(fields.map(([name, item]) => [name, copy(item, depth + 1)]));
}

export function typeName(value: unknown): string {
  return (typeof value === "object" && value?.constructor?.name) || typeof value;
}

/** Reports whether a provider's value is the approved one, by the server's rules for observations. */
export function agrees(approved: unknown, theirs: unknown, allowNull: boolean): boolean {
  if (theirs === null) return allowNull || approved === null;
  if (Array.isArray(theirs)) {
    if (!Array.isArray(approved) || approved.length !== theirs.length) return false;
    return approved.every((item, i) => agrees(item, theirs[i], allowNull));
  }
  if (isRecord(theirs)) {
    if (!isRecord(approved) || Object.keys(approved).length !== Object.keys(theirs).length) return false;
    return Object.keys(approved).every((k) => Object.hasOwn(theirs, k) && agrees(approved[k], theirs[k], allowNull));
  }
  // The string "250.00" isn't the number 250, which can be cents.
  if (typeof approved === "string" && typeof theirs === "number") return approved === digits(theirs);
  if (typeof approved === "number" && typeof theirs === "string") {
    return digits(approved) === (/^-?\d+\.\d+$/.test(theirs) ? theirs.replace(/\.?0*$/, "") : theirs);
  }
  if (typeof approved === "boolean" && typeof theirs === "string") return String(approved) === theirs;
  return approved === theirs;
}

/** Writes a number without an exponent. Details have no number that is large enough for a positive one. */
function digits(number: number): string {
  const [mantissa, exponent] = String(Math.abs(number)).split("e-");
  if (exponent === undefined) return String(number);
  return `${number < 0 ? "-" : ""}0.${"0".repeat(Number(exponent) - 1)}${mantissa.replace(".", "")}`;
}

/** Is JSON.stringify, and writes a bigint as a string. */
export function stringify(value: unknown): string {
  try {
    return JSON.stringify(value); // it is several times faster without a replacer
  } catch {
    return JSON.stringify(value, (_, item) => (typeof item === "bigint" ? String(item) : item));
  }
}

/** Returns a value as the server records it. A string stays as it is, unless it would be read back as JSON. */
export function encodeResult(value: unknown): string {
  if (value === undefined) return "";
  const isPlain = typeof value === "string" && !/\p{C}/u.test(value) && decodeResult(value) === value;
  const text = isPlain ? value : stringify(value).replace(refused, asEscape);
  const size = Buffer.byteLength(text);
  if (size <= largestResult) return text;
  return JSON.stringify({ size, sha256: createHash("sha256").update(text).digest("hex") });
}

function asEscape(character: string): string {
  return character.replace(/./gs, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`);
}

/** Returns the value of a recorded result. */
export function decodeResult(text: string): unknown {
  if (text === "") return undefined;
  try {
    return JSON.parse(text);
  } catch {
    return text;
  }
}

/** Returns a reason that the server accepts. */
export function bounded(reason: string): string {
  const bytes = Buffer.from(reason.replace(refused, "\ufffd")).subarray(0, longestReason);
  return new TextDecoder().decode(bytes, { stream: true }); // it holds back a character that was cut
}
