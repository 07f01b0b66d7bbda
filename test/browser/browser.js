// Starts Chromium, and has what the scripts do with it. browser_test.go runs the scripts.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { randomInt } from "node:crypto";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { mkdtempSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { resolve } from "node:path";
import { createInterface } from "node:readline";
import { after } from "node:test";
import { chromium } from "playwright-core";

process.stdin.on("end", () => process.exit(1)).resume().unref();
const browser = await chromium.launch({
  executablePath: process.env.CHROMIUM,
  args: ["--disable-gpu", "--disable-quic", "--no-proxy-server", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1, EXCLUDE localhost"],
});
after(() => browser.close());

export const long = process.env.PAWL_LONG === "1";
export const phone = { width: 390, height: 844 };
export const desktop = { width: 1440, height: 900 };

export async function newPage(t, options) {
  const context = await browser.newContext({ viewport: desktop, timezoneId: "UTC", ...options });
  const errors = [];
  context.on("weberror", e => errors.push(e.error()));
  context.setDefaultTimeout(60_000);
  t.after(async () => {
    await context.close();
    assert.deepEqual(errors, []);
  });
  return context.newPage();
}

// open signs Bob in at a new site. In an address, {name} stands for an operation's ID.
export async function open(t, options, stories = "") {
  const site = await (await fetch(`${process.env.SITES}/${stories}`)).json();
  site.origin = await front(t, site.origin);
  const page = await newPage(t, options);
  const url = address => site.origin + site.prefix + address.replace(/\{(.*?)\}/g, (_, name) => site.ids[name]);
  const api = async path => (await fetch(`${site.origin}/v1/${path}`, { headers: { Authorization: "Bearer audrey" } })).json();
  await page.request.get(site.origin + site.link);
  return {
    ...site, page, url, api,
    go: address => page.goto(url(address)),
    answers: async name => (await api(`approvals/${site.ids[name]}`)).events.filter(e => e.what === "answered").map(e => `${e.source} ${e.outcome}`),
    operation: async name => (await api(`operations/${site.ids[name]}/history`)).operation,
  };
}

export const says = (page, text) => page.getByText(text).first().waitFor();

// blockUpdates keeps a tab stale, as a network outage would. Its links and forms still work. Call it before the page
// loads: "Pause updates" doesn't stop an update that is already in flight.
export function blockUpdates(page) {
  return page.route("**", route => route.request().resourceType() === "fetch" ? route.abort() : route.continue());
}

// keyboard uses a page with Tab, Enter, and typing alone.
export function keyboard(page) {
  async function reach(name) {
    for (let tabs = 0; tabs < 80; tabs++) {
      await page.keyboard.press("Tab");
      const [label, outline] = await page.evaluate(() => {
        const e = document.activeElement;
        return [e === document.body ? "" : e.ariaLabel ?? (e.labels?.[0] ?? e).textContent, getComputedStyle(e).outlineStyle];
      });
      if (label.trim().startsWith(name)) return assert.notEqual(outline, "none", `the focus on ${name} is invisible`);
    }
    assert.fail(`Tab doesn't reach ${name} at ${page.url()}`);
  }
  return {
    async type(name, text) { await reach(name); await page.keyboard.type(text); },
    async use(name, event = "load") {
      await reach(name);
      return (await Promise.all([page.waitForEvent(event), page.keyboard.press("Enter")]))[0];
    },
  };
}

// listen serves on a free port, and returns that port.
export async function listen(t, handler) {
  const server = createServer(handler).listen(0, "127.0.0.1");
  await once(server, "listening");
  t.after(() => server.close().closeAllConnections());
  return server.address().port;
}

// start runs a program until the test ends. Its function line waits for a line on the standard error.
export function start(t, cwd, program, ...args) {
  const child = spawn(program, args, { cwd, env: { HOME: cwd } });
  const ended = once(child, "exit");
  const kill = () => child.kill("SIGKILL");
  process.on("exit", kill);
  t.after(() => {
    process.off("exit", kill);
    kill();
    return ended;
  });
  const lines = createInterface(child.stderr)[Symbol.asyncIterator]();
  child.line = async pattern => {
    for (let next, all = ""; ; all += next.value) {
      assert.ok(!(next = await lines.next()).done, all);
      if (pattern.test(next.value)) return next.value.match(pattern)[1];
    }
  };
  return child;
}

// reserveAddress returns an address that no other test gets. It follows the protocol of internal/testkit/porttest.
async function reserveAddress(t) {
  for (let attempt = 1; ; attempt++) {
    const port = 20000 + randomInt(10000);
    const lock = createSocket("udp4").unref();
    t.after(() => lock.close());
    try {
      await once(lock.bind(port, "127.0.0.1"), "listening");
      const probe = createServer().listen(port, "127.0.0.1");
      await once(probe, "listening");
      await once(probe.close(), "close");
      return "127.0.0.1:" + port;
    } catch (error) {
      if (attempt === 100) throw error;
    }
  }
}

// front returns the origin at which browsers find a server. If NGINX is set, that is nginx with its default buffers.
export async function front(t, origin) {
  if (!process.env.NGINX) return origin;
  const address = await reserveAddress(t);
  const folder = resolve(mkdtempSync("nginx"));
  writeFileSync(folder + "/nginx.conf", `
    daemon off;
    master_process off;
    pid nginx.pid;
    error_log stderr notice;
    events {}
    http {
      access_log off;
      ${["client_body", "proxy", "fastcgi", "scgi", "uwsgi"].map(name => `${name}_temp_path ${name};`).join(" ")}
      server {
        listen ${address};
        location / { proxy_pass ${origin}; proxy_set_header Host $http_host; }
      }
    }`);
  await start(t, folder, process.env.NGINX, "-p", folder, "-c", "nginx.conf").line(/event method/);
  return "http://" + address;
}

export async function screenshot(page, name, fullPage = true) {
  if (process.env.PAWL_SCREENSHOTS) await page.screenshot({ path: `${process.env.PAWL_SCREENSHOTS}/${name.replace(/\W+/g, "-")}.png`, fullPage });
}
