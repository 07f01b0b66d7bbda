// languages_test.go bundles this program with esbuild.

import { Pawl } from "pawl-client";

const action = new Pawl().action("node.once", { perform: () => "ran" });
console.log((await action.once("bundled", {}, { user: "alice", waitMs: 100_000 })).value);
