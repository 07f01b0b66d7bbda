// languages_test.go bundles this program with esbuild.

import { Pawl } from "pawl-client";
import { declared } from "./declared.cjs";

const action = new Pawl().action("node.once", { ...declared, perform: () => "ran" });
console.log((await action.once("bundled", {}, { user: "alice", waitMs: 100_000, check: false })).value);
