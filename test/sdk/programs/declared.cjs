// What the programs share.

const { Done } = require("pawl-client");

/** The schema and the outcome of an action that accepts any details, and throws unless it has succeeded. */
exports.declared = {
  details: { "~standard": { version: 1, validate: (value) => ({ value }) } },
  outcome: (record) => new Done(record ?? "nothing"),
};
