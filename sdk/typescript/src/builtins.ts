// The built-in modules of Node.js that the package uses.
//
// The package is CommonJS, so that an application has one copy of each error class however it loads the package. An
// import would therefore compile to require, which doesn't exist in an ESM bundle. The fallback is for Node.js before
// 20.16.

export const crypto: typeof import("node:crypto") = process.getBuiltinModule?.("node:crypto") ?? require("node:crypto");
export const events: typeof import("node:events") = process.getBuiltinModule?.("node:events") ?? require("node:events");
export const fs: typeof import("node:fs") = process.getBuiltinModule?.("node:fs") ?? require("node:fs");
export const http: typeof import("node:http") = process.getBuiltinModule?.("node:http") ?? require("node:http");
export const https: typeof import("node:https") = process.getBuiltinModule?.("node:https") ?? require("node:https");
export const os: typeof import("node:os") = process.getBuiltinModule?.("node:os") ?? require("node:os");
export const paths: typeof import("node:path") = process.getBuiltinModule?.("node:path") ?? require("node:path");
export const timers: typeof import("node:timers/promises") =
  process.getBuiltinModule?.("node:timers/promises") ?? require("node:timers/promises");
