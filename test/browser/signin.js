// Signs in at pawl serve with the configurations of the guide. The identity provider is oidc-provider.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { randomUUID } from "node:crypto";
import { mkdirSync, mkdtempSync, readFileSync, writeFileSync } from "node:fs";
import { request } from "node:http";
import { resolve } from "node:path";
import { test } from "node:test";
import Provider from "oidc-provider";
import { front, listen, newPage, says, screenshot, start } from "./browser.js";

const pawl = resolve("pawl");
execFileSync("go", ["build", "-buildvcs=false", "-ldflags=-s -w", "-o", pawl, "./cmd/pawl"], { cwd: process.env.REPOSITORY });
const guide = readFileSync(process.env.REPOSITORY + "/docs/reference/identity-providers.md", "utf8");
const example = key => [...guide.matchAll(/```yaml\n(.*?)```/gs)].map(m => m[1]).find(text => text.includes(key));
const secret = "0123456789abcdef0123456789abcdef";

// deploy returns two servers behind a proxy, which changes the server after each redirect.
async function deploy(t, yaml) {
  const folder = resolve(mkdtempSync("server")), servers = [], d = { headers: {} };
  const port = await listen(t, (incoming, response) => {
    incoming.pipe(request(servers[0].url + incoming.url, { method: incoming.method, headers: { ...incoming.headers, ...d.headers } }, r => {
      if (r.statusCode === 303) servers.reverse();
      r.pipe(response.writeHead(r.statusCode, r.headers));
    }).on("error", () => response.destroy()));
  });
  d.url = await front(t, "http://127.0.0.1:" + port) + "/console/";
  d.configure = text => {
    const worker = text.includes("credentials:") ? "" : "credentials: {worker: {token_file: secrets/worker, principal: w, rights: [execute]}}\n";
    writeFileSync(folder + "/pawl.yaml", `store: sqlite:pawl.db\nlisten: 127.0.0.1:0\n${worker}${text.replace("https://pawl.example/console/", d.url)}`);
    // Deleting the console ends all sign-ins at once, but its URL changes only with a restart.
    return Promise.all(servers.map(s => s.kill("SIGHUP") && s.line(/is reloaded|restart the server/)));
  };
  mkdirSync(folder + "/secrets");
  for (const name of ["worker", "bob.token", "console-client", "console-cookie", "console-proxy"]) {
    writeFileSync(`${folder}/secrets/${name}`, name + secret, { mode: 0o600 });
  }
  await d.configure(yaml);
  execFileSync(pawl, ["migrate", "--create", "--config", "pawl.yaml"], { cwd: folder, env: {} });
  for (let i = 0; i < 2; i++) {
    servers.push(start(t, folder, pawl, "serve", "--config", "pawl.yaml"));
    servers[i].url = await servers[i].line(/ready","url":"(.*?)"/);
  }
  return d;
}

test("serve --dev prints a link that signs in", async t => {
  const page = await newPage(t);
  await page.goto(await start(t, resolve(mkdtempSync("dev")), pawl, "serve", "--dev", "--listen", "127.0.0.1:0").line(/^In a browser: (.*)/));
  await says(page, "Nothing needs you");
  assert.match(page.url(), /\/console\/$/);
});

test("the console is off until it is configured", async t => {
  assert.equal((await fetch((await deploy(t, "")).url)).status, 404);
});

test("a personal token", async t => {
  const page = await newPage(t), d = await deploy(t, example("tokens:"));
  await page.goto(d.url);
  await page.getByLabel("token").fill("bob.token" + secret);
  await page.keyboard.press("Enter");
  await says(page, "Nothing needs you");
  await d.configure(example("tokens:").replace("bob.token", "worker"));
  await says(page, "Your personal token"); // the inbox notices by itself
});

test("a trusted proxy", async t => {
  const page = await newPage(t), d = await deploy(t, example("proxy:"));
  const all = { "pawl-proxy-secret": "console-proxy" + secret, "x-forwarded-user": "bob", "x-forwarded-groups": "sales, operators" };
  for (const [change, status] of [
    [{ "pawl-proxy-secret": "" }, 401], [{ "pawl-proxy-secret": secret }, 401], [{ "x-forwarded-user": "" }, 401],
    [{ "x-forwarded-user": ["eve", "bob"] }, 401], [{ "x-forwarded-groups": "approvers" }, 403], [{}, 200],
  ]) {
    d.headers = { ...all, ...change };
    assert.equal((await page.goto(d.url + "health")).status(), status, JSON.stringify(change));
  }
  await says(page, "The store's settings");
  await d.configure(example("proxy:") + "    tenant_header: Tenant\n");
  assert.equal((await page.reload()).status(), 401);
  d.headers.tenant = "acme";
  await page.reload();
  await says(page, "include only what you have permission to see");
});

// withProvider deploys the guide's configuration for OpenID Connect, after change. The provider counts how often it asks who is there.
async function withProvider(t, { change = yaml => yaml, groupsInIDToken = true } = {}) {
  let provider;
  const p = { tamper: url => url, passwords: 0, claims: { sub: "bob", groups: ["operators", "approvers"] } };
  const issuer = "http://localhost:" + await listen(t, async (incoming, response) => {
    incoming.url = p.tamper(incoming.url);
    if (!incoming.url.startsWith("/interaction/")) return provider.callback()(incoming, response);
    p.passwords++;
    const grant = new provider.Grant({ accountId: "bob", clientId: "pawl-console" });
    grant.addOIDCScope("openid groups");
    await provider.interactionFinished(incoming, response, { login: { accountId: "bob" }, consent: { grantId: await grant.save() } });
  });
  p.yaml = change(example("openid:").replaceAll("https://login.example", issuer));
  const d = await deploy(t, p.yaml);
  provider = new Provider(issuer, {
    clients: [{ client_id: "pawl-console", client_secret: "console-client" + secret, redirect_uris: [d.url + "signed-in"] }],
    pkce: { required: () => true }, features: { devInteractions: { enabled: false } }, renderError: (ctx, out) => { ctx.body = out; },
    claims: { openid: ["sub"], groups: ["groups", "org"] }, conformIdTokenClaims: !groupsInIDToken,
    findAccount: (_, accountId) => ({ accountId, claims: () => p.claims }),
  });
  return Object.assign(p, d);
}

const signIn = page => page.getByText("Sign in with your organization").click();
const manyGroups = n => ["operators", ...Array.from({ length: n - 1 }, () => randomUUID())];

test("OpenID Connect without a secret for the cookie", async t => {
  const p = await withProvider(t, { change: yaml => yaml.replace(/.*(cookie_secret_file|userinfo).*\n/g, "") });
  const page = await newPage(t, { javaScriptEnabled: false });
  let callback;
  page.on("request", r => { if (r.url().includes("signed-in?")) callback = r.url(); });
  for (const [from, to, want] of [
    [/state=[\w-]+/, "state=other", "began in another browser"], [/nonce=[\w-]+/, "nonce=other", "didn't sign you in"],
    [/code_challenge=[^&]+/, "code_challenge=" + "a".repeat(43), "didn't sign you in"], ["", "", "Approvals of the last"],
  ]) {
    p.tamper = url => url.replace(from, to);
    await page.goto(p.url + "health");
    await signIn(page);
    await says(page, want);
  }
  const other = await newPage(t);
  assert.equal((await other.goto(callback)).status(), 403);

  // An ID token that is no longer accepted, as after its expiry, is renewed without a click.
  await p.configure(p.yaml.replace("    audience:", "    tenant: org\n    audience:"));
  p.claims.org = "acme";
  await page.goto(p.url + "health");
  await says(page, "include only what you have permission to see");

  // This cookie is too large for nginx, which shows that the next test meets the default buffers.
  p.claims.groups = manyGroups(100);
  assert.equal((await other.goto(p.url + "sign-in/openid")).status(), process.env.NGINX ? 502 : 200);

  await p.configure(p.yaml.replace("operators:", "others:"));
  assert.equal((await page.reload()).status(), 403);
  await p.configure("");
  await page.reload();
  await says(page, "Pawl doesn't know who you are");
});

test("500 groups, several tabs, and signing out", async t => {
  const p = await withProvider(t), page = await newPage(t);
  p.claims.groups = manyGroups(500);
  await page.goto(p.url + "health");
  await signIn(page);
  await says(page, "Approvals of the last");

  await page.context().clearCookies({ domain: "127.0.0.1" });
  await Promise.all([1, 2, 3, 4, 5].map(async n => {
    const tab = await page.context().newPage();
    await tab.goto(`${p.url}sign-in/openid?next=operations%3Fq=${n}`);
    assert.equal(tab.url(), `${p.url}operations?q=${n}`);
    await tab.close();
  }));
  assert.equal(p.passwords, 1);

  await page.getByRole("button", { name: "Sign out" }).click();
  await says(page, "sign out at your organization");
  await screenshot(page, "signed-out");
  await signIn(page);
  await says(page, "Nothing needs you");
  assert.equal(p.passwords, 2);

  await page.goto(p.url + "health");
  await p.configure(p.yaml.replace("operators:", "others:"));
  assert.equal((await page.reload()).status(), 403);
  await p.configure("");
  assert.equal((await page.reload()).status(), 401);
});

test("groups that only userinfo has", async t => {
  const change = yaml => yaml.replace("    userinfo: true\n", "");
  const p = await withProvider(t, { change, groupsInIDToken: false }), page = await newPage(t);
  p.claims.groups = manyGroups(500);
  await page.goto(p.url + "sign-in/openid?next=health");
  await says(page, "the claim groups is missing");
  await screenshot(page, "no-rights");
  await p.configure(p.yaml + "    userinfo: true\n");
  await page.getByRole("link", { name: "Sign in again" }).click();
  await says(page, "Approvals of the last");
});

for (const javaScriptEnabled of [true, false]) {
  test(`a form outlasts its sign-in, JavaScript ${javaScriptEnabled}`, async t => {
    const rule = "kinds: {credit.create: {}}\napprovals: [{kind: credit.create, role: lead}]\npeople: {bob: {roles: [lead]}}\n";
    const p = await withProvider(t, { change: yaml => yaml + rule });
    const page = await newPage(t, { javaScriptEnabled });
    const asked = await fetch(new URL("/v1/approvals", p.url), {
      method: "POST",
      headers: { Authorization: "Bearer worker" + secret, "Content-Type": "application/json" },
      body: JSON.stringify({ id: "ticket-42", intent: { kind: "credit.create", details: { amount: "250.00" } } }),
    });
    await page.goto(p.url + "requests/" + (await asked.json()).operation_id);
    await signIn(page);
    const reason = "I checked the invoice.\n".repeat(40) + "Done.";
    await page.getByLabel("Your reason").fill(reason);
    await page.context().clearCookies({ name: /session/, domain: "127.0.0.1" });
    await page.getByRole("button", { name: "Approve" }).press("Enter");
    await says(page, "nothing was recorded");
    await screenshot(page, "late-form");
    await signIn(page);
    assert.equal(await page.getByLabel("Your reason").inputValue(), reason);
    await page.getByLabel("I have read this request").check();
    await page.getByRole("button", { name: "Approve" }).press("Enter");
    await says(page, "You approved this");
  });
}
