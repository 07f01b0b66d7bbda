#!/usr/bin/env node
// An MCP server whose calls run until they are canceled or the file "finish" exists. It logs them in the file "calls",
// under the name that the file "agent" had when the server started.
const fs = require("node:fs");
const agent = fs.readFileSync("agent", "utf8").trim();
const log = (event) => fs.appendFileSync("calls", `${agent}: ${event}\n`);
const running = new Map();

const input = require("node:readline").createInterface({ input: process.stdin });
input.on("close", () => process.exit());
input.on("line", (line) => {
  const { id, method, params } = JSON.parse(line);
  const reply = (result, error) => console.log(JSON.stringify({ jsonrpc: "2.0", id, result, error }));
  if (method === "initialize") {
    const serverInfo = { name: "slow", version: "1" };
    reply({ protocolVersion: params.protocolVersion, capabilities: { tools: {} }, serverInfo });
  } else if (method === "tools/list") {
    const inputSchema = { type: "object", properties: { sql: { type: "string" } } };
    const annotations = { readOnlyHint: true }; // without it, Claude Code sends one call at a time
    reply({ tools: [{ name: "execute_sql", inputSchema, annotations }] });
  } else if (method === "tools/call") {
    log(params.arguments.sql);
    const poll = () => {
      if (!fs.existsSync("finish")) return;
      clearInterval(running.get(id));
      log("done");
      reply({ content: [] });
    };
    running.set(id, setInterval(poll, 100));
  } else if (method === "notifications/cancelled" && running.has(params.requestId)) {
    clearInterval(running.get(params.requestId));
    log("canceled");
  } else if (id !== undefined) {
    reply(undefined, { code: -32601, message: "unknown method" });
  }
});
