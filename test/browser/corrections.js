// An approver sees what a correction changes, on a desktop and on a phone.
import assert from "node:assert/strict";
import { test } from "node:test";
import { desktop, open, phone, says, screenshot } from "./browser.js";

for (const viewport of [desktop, phone]) {
  test(`${viewport.width}: a declined credit and its correction link to each other`, async t => {
    const { page, go, origin } = await open(t, { viewport }, "corrections");
    const details = { amount: "7000.00", currency: "USD", account: "A-1187" };
    const body = JSON.stringify({ id: "ticket", revision: 2, intent: { kind: "credit.create", details } });
    const asked = await fetch(`${origin}/v1/approvals`, { method: "POST", headers: { Authorization: "Bearer alice" }, body });
    assert.equal(asked.status, 202);

    await go("requests/{ticket}");
    await says(page, "This revision has ended");
    await page.getByRole("link", { name: "revision 2" }).click();
    await says(page, "This corrects");
    assert.deepEqual(await page.locator(".change").allInnerTexts(), ['amount was "700.00", and is now "7000.00"']);
    await screenshot(page, `${viewport.width} correction`);

    await page.getByRole("link", { name: "revision 1" }).click();
    await says(page, "This revision has ended");
    await screenshot(page, `${viewport.width} corrected`);
    await page.getByRole("link", { name: "revision 2" }).click();
    await page.getByRole("button", { name: "Approve" }).waitFor();
  });
}
