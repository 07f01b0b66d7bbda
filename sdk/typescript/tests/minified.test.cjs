// How an error is described after a bundler has renamed its class.

const assert = require("node:assert/strict");
const { test } = require("node:test");
const { buildSync } = require("esbuild");
const { describeError } = require("../dist/describe.js");

const application = `
  import Stripe from "stripe";
  class BillingError extends Error { name = "BillingError"; }
  class ProviderError extends Error { type = "the secret of a customer"; }
  export const errors = [
    new Stripe.errors.StripeAuthenticationError({ message: "secret" }),
    new BillingError("secret"),
    new (class extends Error { name = "InlinedError"; })("secret"),
    new ProviderError("secret"),
  ];`;

test("a minified error keeps its declared name, and no other text", () => {
  const stdin = { contents: application, resolveDir: __dirname };
  const { outputFiles } = buildSync({ stdin, bundle: true, minify: true, platform: "node", write: false });
  const bundle = {};
  new Function("module", "require", outputFiles[0].text)(bundle, require);
  const names = bundle.exports.errors.map(describeError);
  assert.match(names.pop(), /^[\w$]{1,3}$/);
  assert.deepEqual(names, ["StripeAuthenticationError", "BillingError", "InlinedError"]);
});
