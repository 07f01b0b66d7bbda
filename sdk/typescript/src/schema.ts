// Checks an action's details against its schema. Another version of the application can have stored them, so their
// static type proves nothing.

import { type Details, isRecord, typeName } from "./json.js";

/** A schema that implements Standard Schema (standardschema.dev), as those of Zod, Valibot, and ArkType do. */
export interface Schema<D> {
  readonly "~standard": {
    readonly version: 1;
    readonly validate: (value: unknown) => Validation<D> | Promise<Validation<D>>;
  };
}

type Validation<D> = { readonly value: D; readonly issues?: undefined } | { readonly issues: readonly Issue[] };
type Issue = { readonly path?: readonly (PropertyKey | { readonly key: PropertyKey })[] | undefined };

const maxNamedFields = 5;
const maxPathLength = 100;

export function isSchema(value: unknown): value is Schema<unknown> {
  return typeof Object(value)["~standard"]?.validate === "function";
}

/**
 * Returns why details don't fit a schema, or undefined if it accepts them unchanged. A default, a coercion, or a
 * stripped field would make the call differ from what was approved.
 *
 * The text names fields. It omits the schema's messages, which can quote values.
 */
export async function describeMismatch(schema: Schema<unknown>, details: Details): Promise<string | undefined> {
  try {
    const result = await schema["~standard"].validate(structuredClone(details));
    if (result.issues) return `it rejects ${nameFields(result.issues.flatMap(pathsOf))}`;
    const changed = findDifferences(details, result.value, []);
    return changed.length > 0 ? `it adds, drops, or changes ${nameFields(changed)}` : undefined;
  } catch (error) {
    return `it threw ${typeName(error)}`;
  }
}

type Path = PropertyKey[];

function pathsOf(issue: Issue): Path[] {
  const path = Array.from(issue.path ?? [], (segment) => (typeof segment === "object" ? segment.key : segment));
  const { keys } = issue as { keys?: unknown }; // Zod lists the unknown fields of a strict object here
  return Array.isArray(keys) ? keys.map((key) => [...path, key]) : [path];
}

function nameFields(paths: Path[]): string {
  const name = (path: Path) => JSON.stringify(path.map(String).join(".").slice(0, maxPathLength));
  const names = new Set(paths.filter((path) => path.length > 0).map(name));
  return names.size > 0 ? [...names].slice(0, maxNamedFields).join(", ") : "the details as a whole";
}

/** Reports whether two JSON values are equal, in any order of fields. */
export function areEqual(a: unknown, b: unknown): boolean {
  return findDifferences(a, b, []).length === 0;
}

/** Returns the paths at which a value differs from JSON details. A field that is undefined counts as absent. */
function findDifferences(details: unknown, value: unknown, path: Path): Path[] {
  const areLists = Array.isArray(details) && Array.isArray(value) && details.length === value.length;
  if (!areLists && !(isPlainObject(details) && isPlainObject(value))) return details === value ? [] : [path];
  const [before, after] = [details as Details, value as Details];
  const keys = new Set([...Object.keys(before), ...Object.keys(after)]);
  return [...keys].flatMap((key) => findDifferences(fieldOf(before, key), fieldOf(after, key), [...path, key]));
}

/** A Date or a Map has no fields, and must not pass for an empty object. */
function isPlainObject(value: unknown): boolean {
  return isRecord(value) && Object.prototype.toString.call(value) === "[object Object]";
}

function fieldOf(object: Details, key: string): unknown {
  return Object.hasOwn(object, key) ? object[key] : undefined;
}
