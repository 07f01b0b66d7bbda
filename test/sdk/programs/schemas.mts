// languages_test.go compiles this program, but doesn't run it.

import { type } from "arktype";
import { Pawl } from "pawl-client";
import * as v from "valibot";
import { z } from "zod";

const pawl = new Pawl();
const actions = [
  pawl.action("a", { details: z.object({ cents: z.number() }), perform: (_, { cents }) => cents.toFixed() }),
  pawl.action("b", { details: v.object({ cents: v.number() }), perform: (_, { cents }) => cents.toFixed() }),
  pawl.action("c", { details: type({ cents: "number" }), perform: (_, { cents }) => cents.toFixed() }),
];
for (const action of actions) {
  await action.once("a", { cents: 1 });
  // @ts-expect-error: the schema has no such field
  await action.once("a", { amount: 1 });
}
// @ts-expect-error: the function expects another field than the schema has
pawl.action("d", { details: z.object({ cents: z.number() }), perform: (_, d: { amount: number }) => d.amount });
