// Looking back at 3,000 requests, in at most three steps from the inbox.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { open, says } from "./browser.js";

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
