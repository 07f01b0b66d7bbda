// The type of a result after Pawl has recorded it as JSON.

type Json = string | number | boolean | null | readonly Json[] | { [name: string]: Json | undefined };

/** The values that JSON.stringify omits from an object, apart from undefined. */
type Omitted = symbol | ((...args: never[]) => unknown);

/** V after a JSON round trip. A Date or a bigint becomes a string, a Map or a Set is empty, and methods are lost. */
export type Recorded<V> = unknown extends V
  ? V
  : V extends Json
    ? V
    : V extends { toJSON(...args: never[]): infer Converted }
      ? Recorded<Converted>
      : V extends bigint
        ? string
        : V extends Omitted
          ? undefined
          : V extends object
            ? RecordedObject<V>
            : V;

type RecordedObject<V> = V extends ReadonlyMap<unknown, unknown> | ReadonlySet<unknown> | RegExp | Promise<unknown>
  ? Record<never, never>
  : V extends readonly unknown[]
    ? { [Index in keyof V]: RecordedItem<V[Index]> }
    : { [Name in keyof V as RecordedName<V, Name>]: Recorded<V[Name]> };

type RecordedItem<V> = V extends undefined | Omitted ? null : Recorded<V>;

type RecordedName<V, Name extends keyof V> = Name extends symbol
  ? never
  : unknown extends V[Name]
    ? Name
    : V[Name] extends Omitted
      ? never
      : Name;
