// The types of Node.js that the published declarations use. They are "any" in a project that doesn't load @types/node.
//
// A reference to @types/node would require that package, and change the project's globals, such as setTimeout. The
// directives are doc comments, because the compiler omits other comments from declarations.

// biome-ignore-all lint/suspicious/noTsIgnore: there is no error in a project that loads @types/node

/** @ts-ignore */
export type { Agent, ClientRequest, IncomingMessage } from "node:http";
/** @ts-ignore */
export type { SecureContextOptions } from "node:tls";
