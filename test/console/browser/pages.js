// Each page, at both widths and in both color schemes.
import assert from "node:assert/strict";
import { test } from "node:test";
import axe from "axe-core";
import { desktop, long, open, phone, says, screenshot } from "./browser.js";

const pages = {
  "": "4 requests are waiting for you",
  "requests": "Pending requests come first",
  "requests/{ticket-42}": "Written by alice, and not checked",
  "requests/{ticket-17}": "The action happened",
  "requests/{unruly-request}": "W".repeat(1100) + "END",
  "operations?tenant=acme": "Older",
  "operations/{lost}": "An operator must check",
  "operations/{lost}/failed": "may still arrive",
  "operations/{conflict}/succeeded": "What differs",
  "operations/{unruly-key}": "1U+202E00.05U+200B",
  "operations/{unruly-grant}/revoke": "1U+202E00.05U+200B",
  "grants": "Unused grants",
  "admin-log": "1U+202E00.05U+200B",
  "health": "Outcomes of the last 24 h",
  "sign-in": "personal token",
  "nothing": "Not found",
};

const busyPages = {
  "requests/{SUP-4105}?previous={SUP-4101}": "Monitor arm",
  "requests/{SUP-4102}": "Retract your approval",
  ...(long || process.env.PAWL_SCREENSHOTS) && {
    "": "298 requests are waiting for you",
    "requests/{SUP-4110}": "The same action was denied before",
    "requests/{SUP-4144}": "Check the amount",
    "requests/{SUP-4107}": "Written by",
    "requests/{SUP-4107}/revoke": "Nothing runs under this ID",
  },
};

// violations runs in the page. A second color scheme can only change what depends on colors.
async function violations(onlyColors) {
  const runOnly = onlyColors ? ["color-contrast", "link-in-text-block"] : ["wcag2a", "wcag2aa", "wcag21a", "wcag21aa", "wcag22aa", "best-practice"];
  const found = await axe.run({ runOnly, resultTypes: ["violations"], preload: false });
  return found.violations.flatMap(v => v.nodes.map(n => `${v.id}: ${n.html} ${n.failureSummary}`));
}

const runs = [["unruly", pages, true], ["unruly", pages, false], ["busy", busyPages, true]];
for (const [stories, list, javaScriptEnabled] of runs) test(`${stories} pages, JavaScript ${javaScriptEnabled}`, async t => {
  const { page, go, origin } = await open(t, { javaScriptEnabled }, stories);
  for (const name of stories === "busy" ? ["SUP-4101", "SUP-4102"] : []) {
    await go(`requests/{${name}}`);
    await Promise.all([page.waitForEvent("load"), page.getByRole("button", { name: "Approve" }).press("Enter")]);
  }
  const wrong = [];
  page.on("request", r => r.url().startsWith(origin) || wrong.push(r.url()));
  page.on("console", m => m.text().includes("Content Security Policy") && wrong.push(m.text()));
  await page.addInitScript(`addEventListener("DOMContentLoaded", () => document.getElementById("pause").click());`);
  for (const [address, text] of Object.entries(list)) {
    assert.match((await go(address)).headers()["content-security-policy"], /frame-ancestors 'none'/);
    await says(page, text);
    assert.equal(await page.locator(".injected").count(), 0, address);
    assert.doesNotMatch(await page.content(), /[\u202e\u200b]/, address);
    if (javaScriptEnabled) await page.evaluate(axe.source); // axe itself needs JavaScript
    for (const viewport of [phone, desktop]) for (const colorScheme of ["light", "dark"]) {
      const name = `${viewport.width} ${colorScheme} ${javaScriptEnabled} ${stories} ${address}`;
      await Promise.all([page.setViewportSize(viewport), page.emulateMedia({ colorScheme })]);
      if (await page.evaluate(() => document.documentElement.scrollWidth > innerWidth)) wrong.push(`${name}: too wide`);
      if (javaScriptEnabled) wrong.push(...(await page.evaluate(violations, colorScheme === "dark")).map(v => `${name}: ${v}`));
      if (javaScriptEnabled || address === "") await screenshot(page, name);
    }
  }
  assert.deepEqual(wrong, []);
});

if (process.env.PAWL_SCREENSHOTS) test("the health of all tenants", async t => {
  const { page, go, url } = await open(t);
  await page.request.post(url("sign-in"), { form: { token: "root" } });
  await go("health");
  await says(page, "Undelivered notifications");
  for (const viewport of [phone, desktop]) {
    await page.setViewportSize(viewport);
    await screenshot(page, `${viewport.width} health of all tenants`);
  }
});

if (process.env.PAWL_SCREENSHOTS) test("the picture in the manual", async t => {
  const { page, go } = await open(t, { deviceScaleFactor: 1.25 }, "busy");
  let html = `<body style="margin: 0; padding: 20px; display: flex; gap: 20px; background: #e3dfd6">`;
  for (const [address, width, height, colorScheme] of [["", 1240, 960, "light"], ["requests/{SUP-4110}", 390, 1280, "dark"]]) {
    await page.setViewportSize({ width, height });
    await page.emulateMedia({ colorScheme });
    await go(address);
    html += `<img style="border-radius: 14px" height="960" src="data:image/png;base64,${(await page.screenshot()).toString("base64")}">`;
  }
  await page.goto("about:blank");
  await page.setViewportSize({ width: 1593, height: 1000 });
  await page.setContent(html);
  await screenshot(page, "console", false);
});
