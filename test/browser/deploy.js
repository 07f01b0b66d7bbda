// Follows docs/operating/team-setup.md, with two servers on one host. TestDeployPage in cmd/pawl creates the database.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { EventEmitter, once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { request } from "node:http";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { promisify } from "node:util";
import Provider from "oidc-provider";
import { listen, newPage, says, start } from "./browser.js";

const { PATH, PAWL, REPOSITORY, STORE } = process.env;
const HOME = process.cwd(), directory = HOME + "/pawl-team", clientSecret = "0123456789abcdef0123456789abcdef";
const guide = readFileSync(REPOSITORY + "/docs/operating/team-setup.md", "utf8");
const [prepare, check, serve, ask, run, ...untested] = [...guide.matchAll(/```sh\n(.*?)```/gs)].map(m => m[1].trim());
const origin = async (t, handler) => "http://127.0.0.1:" + await listen(t, handler);

// identityProvider signs in the user in the header Test-User. Its ID tokens have groups, but no email address.
async function identityProvider(t, redirectURI) {
  const issuer = await origin(t, async (incoming, response) => {
    if (!incoming.url.startsWith("/interaction/")) return provider.callback()(incoming, response);
    const accountId = "SUB-OF-" + incoming.headers["test-user"].toUpperCase();
    const grant = new provider.Grant({ accountId, clientId: "pawl-console" });
    grant.addOIDCScope("openid profile email");
    const consent = { grantId: await grant.save() };
    await provider.interactionFinished(incoming, response, { login: { accountId }, consent });
  });
  const email = sub => sub.replace("SUB-OF-", "").toLowerCase() + "@example.com";
  const provider = new Provider(issuer, {
    clients: [{ client_id: "pawl-console", client_secret: clientSecret, redirect_uris: [redirectURI] }],
    features: { devInteractions: { enabled: false } },
    claims: { openid: ["sub", "groups"], profile: ["name"], email: ["email"] },
    conformIdTokenClaims: false,
    findAccount: (_, sub) => ({
      accountId: sub,
      // A group that has the role's name must not confer the role.
      claims: use => ({ sub, groups: ["approvers", "lead"], ...use === "userinfo" && { email: email(sub) } }),
    }),
  });
  return issuer;
}

async function signIn(t, user, link) {
  const page = await newPage(t, { extraHTTPHeaders: { "Test-User": user } });
  await page.goto(link);
  await page.getByText("Sign in with your organization").click();
  return page;
}

test("a team follows the page", { timeout: 180_000 }, async t => {
  assert.deepEqual(untested, []);
  assert.ok(guide.split("\n## ").at(-1).match(/^\d+\. /gm).length <= 8, "the page has too many steps");

  const servers = [], chat = new EventEmitter();
  const url = await origin(t, (incoming, response) => { // the load balancer alternates between the servers
    const { method, headers } = incoming;
    incoming.pipe(request(servers.reverse()[0] + incoming.url, { method, headers }, r => {
      r.pipe(response.writeHead(r.statusCode, r.headers));
    }).on("error", () => response.destroy()));
  });
  async function sh(script, cwd = directory) {
    const args = ["-euc", "exec 2>&1\n" + script.replaceAll("https://pawl.example.com", url)];
    return (await promisify(execFile)("sh", args, { cwd, env: { HOME, PATH }, signal: t.signal })).stdout;
  }
  const save = (name, content) => writeFileSync(`${directory}/${name}`, content, { mode: 0o600 });

  await sh(prepare, REPOSITORY);
  save("console-client", clientSecret);
  save("chat.url", await origin(t, async (incoming, response) => {
    const found = (await text(incoming)).match(/asks for approval of `(.*?)`.*?(http:[^ ]*?\/requests\/[\w-]+)/);
    if (found) chat.emit(found[1], found[2]);
    response.end("ok");
  }));
  const yaml = readFileSync(directory + "/pawl.yaml", "utf8")
    .replace(/^store: .*/m, "store: " + STORE)
    .replaceAll("https://pawl.example.com", url)
    .replaceAll("https://login.example.com", await identityProvider(t, url + "/console/signed-in"))
    .replace("notify:", "notify:\n  allow_addresses: [127.0.0.1/32]");
  save("pawl.yaml", yaml);
  assert.doesNotMatch(await sh(check), /^(pawl: )?warning/im);

  // Carol's entry lacks her address, so only userinfo links her to her request.
  save("pawl.yaml", yaml.replace("carol@example.com:", "carol:").replace(/0\.0\.0\.0:\d+/g, "127.0.0.1:0"));
  for (let i = 0; i < 2; i++) {
    servers.push(await start(t, directory, PAWL, ...serve.split(" ").slice(1)).line(/ready","url":"(.*?)"/));
  }

  for (const [id, requester, reason] of [
    ["try-1", "alice", /You can't decide.*requested this/], ["try-2", "carol", "You can only deny"],
  ]) {
    const output = sh(`${ask}\n${run}`.replaceAll("try-1", id).replaceAll("alice", requester));
    const [link] = await Promise.race([once(chat, id), output.then(assert.fail)]);
    for (const [user, want] of [[requester, reason], ["unlisted", "Not found"]]) {
      const page = await signIn(t, user, link);
      await says(page, want);
      assert.equal(await page.getByRole("button", { name: "Approve" }).count(), 0);
    }
    const colleague = await signIn(t, "bob", link);
    await colleague.getByRole("button", { name: "Approve" }).press("Enter");
    await says(colleague, "You approved");
    assert.deepEqual((await output).match(/^refunded$/gm), ["refunded"]);
    assert.ok((await output).includes("waiting for approval at " + link), await output);
  }
});
