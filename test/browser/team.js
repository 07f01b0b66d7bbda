// Several approvers work through one inbox.
import assert from "node:assert/strict";
import { test } from "node:test";
import { newPage, open, says } from "./browser.js";

for (const [size, limit] of [[2, 70], [4, 80]]) test(`${size} approvers need at most ${limit} decisions for 60 requests`, async t => {
  const { url, api } = await open(t, {}, "queue");
  let seed = 1;
  const readingTime = () => 5 + 20 * (seed = seed * 48271 % 2147483647) / 2147483647; // in simulated seconds
  const press = (page, locator) => Promise.all([page.waitForEvent("load"), locator.press("Enter")]);
  const team = [];
  for (const token of ["bob", "carol", "dana", "erik"].slice(0, size)) {
    const page = await newPage(t, { javaScriptEnabled: false }); // no page learns of a colleague's decision
    await page.request.post(url("sign-in"), { form: { token } });
    await page.goto(url(""));
    await press(page, page.locator("td.what a").first());
    team.push({ page, due: readingTime() });
  }
  let decisions = 0;
  while (team.length > 0 && decisions <= limit) {
    const [approver] = team.sort((a, b) => a.due - b.due);
    const approve = approver.page.locator("button[value=approve]");
    for (const checkbox of await approver.page.locator("[name=read]").all()) await checkbox.press(" ");
    await press(approver.page, approve);
    decisions++;
    approver.due += readingTime();
    if (await approve.count() === 0) team.shift();
  }
  t.diagnostic(`${decisions} decisions`);
  assert.ok(decisions <= limit);
  assert.deepEqual((await api("approvals?status=waiting")).approvals, []);
});

test("a lead approves, and then finance", async t => {
  const { url, api } = await open(t, {}, "steps");
  for (const [token, progress] of [["bob", "0 of 2 approved"], ["dana", "1 of 2 approved"]]) {
    const page = await newPage(t, {});
    await page.request.post(url("sign-in"), { form: { token } });
    await page.goto(url(""));
    await page.locator("td.what a").click();
    await says(page, progress);
    await page.getByRole("button", { name: "Approve" }).click();
    await says(page, "You approved");
  }
  const { status, approved } = await api("approvals/wire");
  assert.deepEqual([status, approved], ["approved", ["bob", "dana"]]);
});
