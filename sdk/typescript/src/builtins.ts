// The built-in modules of Node.js that the package uses.
//
// The package is CommonJS, so that an application has one copy of each error class however it loads the package. An
// import would therefore compile to require, which doesn't exist in an ESM bundle.

export const crypto = process.getBuiltinModule("node:crypto");
export const events = process.getBuiltinModule("node:events");
export const fs = process.getBuiltinModule("node:fs");
export const http = process.getBuiltinModule("node:http");
export const https = process.getBuiltinModule("node:https");
export const os = process.getBuiltinModule("node:os");
export const paths = process.getBuiltinModule("node:path");
export const timers = process.getBuiltinModule("node:timers/promises");
