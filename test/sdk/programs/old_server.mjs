// Runs an action that would get its call permit with the admission, on a server of the previous release.

import { Pawl } from "pawl-client";
import { declared } from "./declared.cjs";

const pawl = new Pawl();
const action = pawl.action("refund.create", { ...declared, find() {}, perform: () => console.log("called") });
for (const revision of [undefined, 1]) {
  await action.once("node", {}, { user: "shop", revision, check: false }).catch((error) => console.log(String(error)));
}
await pawl.close();
