// languages_test.go compiles this program, but doesn't run it.

import { type } from "arktype";
import { Done, Pawl } from "pawl-client";
import * as v from "valibot";
import { z } from "zod";

const pawl = new Pawl();
const outcome = (text: string) => new Done(text);
const actions = [
  pawl.action("a", { details: z.object({ cents: z.number() }), perform: (_, { cents }) => cents.toFixed(), outcome }),
  pawl.action("b", { details: v.object({ cents: v.number() }), perform: (_, { cents }) => cents.toFixed(), outcome }),
  pawl.action("c", { details: type({ cents: "number" }), perform: (_, { cents }) => cents.toFixed(), outcome }),
];
for (const action of actions) {
  await action.once("a", { cents: 1 }, { check: false });
  // @ts-expect-error: the schema has no such field
  await action.once("a", { amount: 1 }, { check: false });
}
const perform = (_: unknown, { amount }: { amount: number }) => amount.toFixed();
// @ts-expect-error: the function expects another field than the schema has
pawl.action("d", { details: z.object({ cents: z.number() }), perform, outcome });
// @ts-expect-error: the schema is required
pawl.action("e", { perform, outcome });
