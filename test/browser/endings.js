// An approver sees how a request ends, on a desktop and on a phone.
import assert from "node:assert/strict";
import { test } from "node:test";
import { desktop, open, phone, says, screenshot } from "./browser.js";

async function post(origin, token, path, body) {
  const headers = { Authorization: `Bearer ${token}` };
  const response = await fetch(`${origin}/v1/${path}`, { method: body ? "POST" : "GET", headers, body: JSON.stringify(body) });
  return response.json();
}

const color = (page, label) => page.locator(".state", { hasText: label }).first().evaluate(e => getComputedStyle(e).color);

for (const viewport of [desktop, phone]) {
  const shoot = (page, name) => screenshot(page, `${viewport.width} endings ${name}`);

  test(`${viewport.width}: a command is in monospace, and wraps only between words`, async t => {
    const { page, go } = await open(t, { viewport }, "endings");
    for (const address of ["", "requests/{first}"]) {
      await go(address);
      const command = page.locator(".command", { hasText: "--all-namespaces" }).first();
      assert.match(await command.evaluate(e => getComputedStyle(e).fontFamily), /monospace/);
      const lines = word => new Set([...word.firstChild.getClientRects()].map(box => box.top)).size;
      for (const word of await command.locator("> span").all()) assert.equal(await word.evaluate(lines), 1);
      assert.match(await command.locator("..").innerText(), /^Run kubectl --context production/);
      await shoot(page, `command ${address}`);
    }
  });

  test(`${viewport.width}: the confirmation leads to a page that follows the action`, async t => {
    const { page, go, origin } = await open(t, { viewport }, "endings");
    await go("requests/{first}");
    await page.getByRole("button", { name: "Approve" }).click();
    await shoot(page, "confirmation");
    await page.getByRole("link", { name: "See how it ends" }).click();
    await says(page, "The action hasn't started yet");
    const { operation, task } = await post(origin, "alice", "tasks", { under: { grant: "first" } });
    await says(page, "The outcome isn't known yet");
    await post(origin, "alice", `tasks/${operation.id}/report`, { token: task.token, outcome: { status: "failed" } });
    await says(page, "This didn't happen");
    assert.equal(await page.locator("main[data-live]").count(), 0);
    await shoot(page, "failed");

    await go("requests");
    assert.notEqual(await color(page, "failed"), await color(page, "waiting"));
    await shoot(page, "requests");
  });

  test(`${viewport.width}: the buttons go when a colleague decides first`, async t => {
    const { page, go, origin } = await open(t, { viewport }, "endings");
    await go("requests/{second}");
    await page.getByLabel("Your reason").fill("<b>not</b> today");
    const { seen } = await post(origin, "carol", "approvals/second");
    await post(origin, "carol", "answers", { seen, approve: true });
    await says(page, "Your reason wasn't saved: “<b>not</b> today”");
    assert.equal(await page.locator("button[name=decision]").count(), 0);
    await shoot(page, "colleague");
    await page.getByRole("link", { name: "Next request" }).click();
    await page.getByRole("button", { name: "Approve" }).waitFor();
  });

  test(`${viewport.width}: a command that needs reconciliation has its own advice`, async t => {
    const { page, go, url } = await open(t, { viewport }, "endings");
    for (const address of ["operations/{restart}", "operations/{restart}/failed"]) {
      await go(address);
      await says(page, "terminal or CI log");
      assert.doesNotMatch(await page.locator("main").innerText(), /provider's records/);
      await shoot(page, address);
    }

    await go("health");
    const fill = series => page.locator(`.chart rect.${series}`).evaluate(e => getComputedStyle(e).fill);
    assert.notEqual(await fill("failed"), await fill("approved"));
    assert.equal(await page.locator(".medians circle").count(), 2);

    await page.request.post(url("sign-in"), { form: { token: "carol" } });
    await go("");
    await page.locator("#never-ran li", { hasText: "needs reconciliation" }).waitFor();
    await shoot(page, "approver's inbox");
  });
}
