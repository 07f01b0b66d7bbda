// Support asks what happened to an order, on a phone.
import assert from "node:assert/strict";
import { test } from "node:test";
import { open, phone, says, screenshot } from "./browser.js";

const fitsItsBox = element => element.scrollWidth <= element.clientWidth;

test("one search lists each action once, and its copied title finds it", async t => {
  const { page, go } = await open(t, { viewport: phone }, "stages");
  const search = async words => {
    await page.getByRole("searchbox").fill(words);
    await Promise.all([page.waitForEvent("load"), page.getByRole("searchbox").press("Enter")]);
    return (await page.locator(".rows .st").allInnerTexts()).sort();
  };
  await go("requests?view=failed");
  assert.ok((await page.getByRole("searchbox").boundingBox()).width > 250);
  assert.deepEqual(await search("#3001,"), []);
  await Promise.all([page.waitForEvent("load"), page.getByRole("link", { name: "Search all actions" }).click()]);
  assert.equal(await page.getByRole("searchbox").inputValue(), "#3001,");
  await screenshot(page, "390 search");
  assert.deepEqual(await search("#3001,"), ["approved", "approved", "denied", "expired", "succeeded", "succeeded", "waiting"]);
  assert.deepEqual(await search(await page.getByRole("link", { name: "Refund 6.00" }).innerText()), ["succeeded"]);
});

test("a row and a heading have the status before the warning", async t => {
  const { page, go } = await open(t, { viewport: phone }, "stages");
  await go("operations?view=disputed");
  await screenshot(page, "390 disputed rows");
  const badges = await page.locator(".rows .st .state").allInnerTexts();
  assert.deepEqual(badges, ["failed", "reports disagree: other details", "succeeded", "reports disagree: other details"]);
  assert.ok(await page.locator("html").evaluate(fitsItsBox));
  for (const status of ["succeeded", "failed"]) {
    await go(`operations/{${status}}`);
    assert.match(await page.locator("h1").innerText(), new RegExp(`^Recorded as ${status}, but reports disagree`));
    assert.ok(await page.locator("html").evaluate(fitsItsBox));
  }
});

test("a phone shows every column of a chart's numbers", async t => {
  const { page, go } = await open(t, { viewport: phone }, "stages");
  await go("health");
  const numbers = page.locator(".chart details").first();
  await numbers.getByText("The numbers").click();
  await says(page, "expired undecided");
  await screenshot(page, "390 chart numbers");
  assert.ok(await numbers.evaluate(fitsItsBox));
});
