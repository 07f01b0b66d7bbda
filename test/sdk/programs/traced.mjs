// Runs actions under OpenTelemetry's HTTP instrumentation, with spans kept in memory. languages_test.go runs it.

import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { createRequire } from "node:module";

const require = createRequire(import.meta.url);
const { trace } = require("@opentelemetry/api");
const { HttpInstrumentation } = require("@opentelemetry/instrumentation-http");
const { InMemorySpanExporter, SimpleSpanProcessor, TracerProvider } = require("@opentelemetry/sdk-trace");

const [loader, order] = process.argv.slice(2);
const exporter = new InMemorySpanExporter();
trace.setGlobalTracerProvider(new TracerProvider({ spanProcessors: [new SimpleSpanProcessor({ exporter })] }));

if (order === "before") new HttpInstrumentation();
const { Pawl } = loader === "import" ? await import("pawl-client") : require("pawl-client");
if (order === "after") {
  new HttpInstrumentation();
  // OpenTelemetry patches a module the next time that any code loads it.
  require("node:http");
  require("node:https");
}

const { declared } = require("./declared.cjs");
const { PAWL_SERVER, TLS_SERVER, TLS_CERTIFICATE } = process.env;
for (const options of [{ server: PAWL_SERVER }, { server: TLS_SERVER, tls: { ca: TLS_CERTIFICATE } }]) {
  const pawl = new Pawl(options);
  const action = pawl.action("node.once", { ...declared, perform: () => "ran" });
  assert.equal((await action.once(randomUUID(), {}, { user: "alice", waitMs: 100_000, check: false })).value, "ran");
  await pawl.close();
  const urls = exporter.getFinishedSpans().map((span) => span.attributes["url.full"]);
  assert.ok(urls.includes(`${options.server}/v1/tasks`), `the spans have the URLs ${urls}`);
}
