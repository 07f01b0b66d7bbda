// The one way in which pawl-client/testing reaches into a client.

import type { Action } from "./action.js";
import type { Address } from "./http.js";
import type { Details } from "./json.js";

/** The key of a client's Binding. It is in the global registry, because a bundle can have two copies of this module. */
export const bindingKey = Symbol.for("pawl-client.binding");

export interface Binding {
  /** Replaces the client's settings and the environment, from its next session on. */
  address?: Address;
  hasWorker(): boolean;
  isBestEffort(kind: string): boolean;
  actions: Map<string, Action<Details, unknown>>;
}
