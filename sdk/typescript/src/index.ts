// Runs an approved action only once, through a Pawl server.

export type { Action, AskOptions, Options, RequestOptions, WithdrawOptions } from "./client.js";
export { Pawl } from "./client.js";
export { Invalid, Misconfigured, NotAllowed, PawlError, Reused, Unavailable } from "./errors.js";
export type { Call, Handler } from "./handler.js";
export { Found, NotSent, Refused } from "./handler.js";
export type { Result } from "./result.js";
