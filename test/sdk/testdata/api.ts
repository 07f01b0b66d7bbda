// This file compiles only if the current package keeps the types of a release.

import type * as current from "./current/index.js";
import type * as released from "./released/index.js";

type Assignable<From extends To, To> = [From, To];

type Details = { order: string };
type Handlers = [released.Handler<Details, string, number>, current.Handler<Details, string, number>];
type Actions = [released.Action<Details, number>, current.Action<Details, number>];
type FoundOptions = [
  NonNullable<ConstructorParameters<typeof released.Found>[2]>,
  NonNullable<ConstructorParameters<typeof current.Found>[2]>,
];

// The compiler allows a method's parameters to become narrower, unless they are compared as tuples.
type Arguments<T> = { [Name in keyof T]: T[Name] extends (...args: infer A) => unknown ? A : never };

export type Inputs = [
  Assignable<released.Options, current.Options>,
  Assignable<released.AskOptions, current.AskOptions>,
  Assignable<released.RequestOptions, current.RequestOptions>,
  Assignable<released.WithdrawOptions, current.WithdrawOptions>,
  Assignable<Handlers[0], Handlers[1]>,
  Assignable<Arguments<Actions[0]>, Pick<Arguments<Actions[1]>, keyof Actions[0]>>,
];

// The type of action is compared only for a result that JSON preserves.
declare const currentPawl: current.Pawl;
declare const handler: Handlers[0];
export const action: Actions[0] = currentPawl.action("refund.create", handler);

export type Outputs = [
  Assignable<Omit<typeof current, "Pawl">, Omit<typeof released, "Pawl">>,
  Assignable<typeof current.Pawl, new (...args: ConstructorParameters<typeof released.Pawl>) => unknown>,
  Assignable<Omit<current.Pawl, "action">, Omit<released.Pawl, "action">>,
  Assignable<Actions[1], Actions[0]>,
  Assignable<current.Call, released.Call>,
  Assignable<current.Result<number>, released.Result<number>>,
];

// An optional field can disappear without a type error, so the names are compared too.
export type Names = [
  Assignable<keyof released.Options, keyof current.Options>,
  Assignable<keyof released.AskOptions, keyof current.AskOptions>,
  Assignable<keyof released.RequestOptions, keyof current.RequestOptions>,
  Assignable<keyof released.WithdrawOptions, keyof current.WithdrawOptions>,
  Assignable<keyof Handlers[0], keyof Handlers[1]>,
  Assignable<keyof released.Result, keyof current.Result>,
  Assignable<keyof FoundOptions[0], keyof FoundOptions[1]>,
];
