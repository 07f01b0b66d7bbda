// Looking back at 3,000 requests, in at most three steps from the inbox.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { open, phone, says, screenshot } from "./browser.js";

const follow = (page, name) => Promise.all([page.waitForEvent("load"), page.getByRole("link", { name, exact: true }).click()]);
const cells = (page, column) => page.locator(`td.${column}`).allTextContents();

for (const javaScriptEnabled of [true, false]) test(`questions about the past, JavaScript ${javaScriptEnabled}`, async t => {
  const { page, go } = await open(t, { javaScriptEnabled }, "history");
  await go("");
  await follow(page, "Requests");
  await follow(page, "Last week");
  await page.getByLabel("Approved by").fill("Bob Lindqvist");
  await Promise.all([page.waitForEvent("load"), page.keyboard.press("Enter")]);
  assert.deepEqual(new Set(await cells(page, "deciders")), new Set(["Approved by Bob Lindqvist"]));
  const monday = new Date(new URL(page.url()).searchParams.get("from"));
  assert.equal(monday.getUTCDay(), 1);
  const newest = new Date(await page.locator("td.asked time").first().getAttribute("datetime"));
  assert.equal(Math.floor((newest - monday) / 86_400_000), 6);

  await go("");
  await follow(page, "All that never ran");
  const listed = await cells(page, "ticket");
  await follow(page, "Search further");
  listed.push(...await cells(page, "ticket"));
  assert.equal(listed.length, 12);
  const [download] = await Promise.all([page.waitForEvent("download"), page.getByText("Download this list").click()]);
  assert.deepEqual([...new Set(readFileSync(await download.path(), "utf8").match(/SUP-\d+/g))], listed);
});

test("keys move through a list, and decide nothing", async t => {
  const { page, go, answers } = await open(t, {}, "busy");
  await go("");
  const second = (await cells(page, "ticket"))[1];
  await page.locator("body").dispatchEvent("keydown", { key: "/", shiftKey: true }); // as on a German keyboard
  await page.keyboard.type("jk/");
  assert.equal(await page.getByRole("searchbox").inputValue(), "jk/");
  await page.getByRole("searchbox").blur();
  for (const key of ["j", "j", "j", "k", "Alt+j"]) await page.keyboard.press(key);
  await Promise.all([page.waitForEvent("load"), page.keyboard.press("Enter")]);
  assert.equal(await page.locator(".from code").textContent(), second);
  await says(page, "300 requests left");
  await page.keyboard.type("jkay \n");
  assert.deepEqual(await answers(second), []);
});

test("a period or a tab keeps the filters that were only typed", async t => {
  const { page, go } = await open(t, {});
  const filters = () => Object.fromEntries(new URL(page.url()).searchParams);
  for (const list of ["requests", "operations"]) {
    await go(`${list}?kind=old&from=2020-01-01`);
    await page.getByRole("searchbox").fill("order 1187 & co");
    await page.getByLabel("Kind").fill("");
    await follow(page, "Last month");
    const { from, to, ...others } = filters();
    assert.deepEqual(others, { q: "order 1187 & co" });
    assert.equal(from, `${to.slice(0, 8)}01`);
    await page.getByRole("searchbox").fill("1188");
    await follow(page, "Failed");
    assert.deepEqual(filters(), { q: "1188", view: "failed", from, to });
    await follow(page, "Clear all");
    assert.deepEqual(filters(), {});
  }
});

test("a long name doesn't cut off the tenant", async t => {
  const { page, go } = await open(t, {}, "tenants");
  for (const viewport of [{ width: 1280, height: 720 }, phone]) for (const list of ["", "requests"]) {
    await page.setViewportSize(viewport);
    await go(list);
    const tenant = await page.locator("td.asker").getByText("northwind-traders-europe").boundingBox();
    const cell = await page.locator("td.asker").boundingBox();
    assert.ok(tenant.x + tenant.width <= cell.x + cell.width);
    await screenshot(page, `${viewport.width} tenant ${list}`);
  }
});
