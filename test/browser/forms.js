// Forms keep what the user has entered, through other pages, Back, a second tap, and a long wait.
import assert from "node:assert/strict";
import { test } from "node:test";
import { open, phone, says, screenshot } from "./browser.js";

async function openForms(t, options) {
  const site = await open(t, options, "forms");
  const post = (path, token, body) =>
    fetch(`${site.origin}/v1/${path}`, { method: "POST", headers: { Authorization: `Bearer ${token}` }, body: JSON.stringify(body) });
  const hold = key => post("tasks", "shop", { under: { key }, intent: { kind: "refund.create", details: { amount: "1.00", currency: "USD", account: "A-1" } } });
  const press = name => Promise.all([site.page.waitForEvent("load"), site.page.getByRole("button", { name }).press("Enter")]);
  return { ...site, post, hold, press };
}

for (const javaScriptEnabled of [true, false]) test(`the cancel form keeps its selection, JavaScript ${javaScriptEnabled}`, async t => {
  const { page, go, post, hold, press } = await openForms(t, { viewport: phone, javaScriptEnabled });
  const ticks = () => page.locator("input:checked").count();
  const search = async words => {
    await page.getByLabel("Search").fill(words);
    await press(/^Search$/);
  };
  await post("pauses", "root", { kind: "refund.create", reason: "incident" });
  for (let n = 0; n < 101; n++) await hold(`held-${n}`);
  await go("health/cancel?kind=refund.create");
  await page.getByRole("checkbox").first().check();
  await page.getByLabel("Why do you cancel them?").fill("wrong amount");
  await press("Older");
  await page.getByRole("checkbox").first().check();
  assert.equal(await ticks(), 2);

  await search("nothing");
  await says(page, "No held action matches");
  await says(page, "You have also selected");
  if (javaScriptEnabled) await screenshot(page, "390 selection without a match");
  await search("neither");
  await page.goBack();
  await page.waitForURL(/q=nothing/);
  await says(page, "You have also selected");
  assert.equal(await ticks(), 2);
  await press("Cancel the selected");
  await says(page, "You canceled 2 actions");
});

test("a double tap gives the first one's result", async t => {
  const { page, go, url, api, hold } = await openForms(t);
  // Both requests are in flight at once, and the second one's response counts.
  const submitTwice = () => page.evaluate(async () => {
    const form = document.querySelector("main form");
    const send = async () => (await fetch(location.href, { method: "POST", body: new URLSearchParams(new FormData(form)) })).text();
    return Promise.all([send(), send()]);
  });
  await page.request.post(url("sign-in"), { form: { token: "root" } });
  await go("health/pause");
  await page.getByText("refund.create", { exact: true }).click();
  await page.getByLabel("Why?").fill("incident");
  await submitTwice();
  assert.equal((await api("admin-log")).entries.length, 1);

  await hold("wrong");
  await go("health/cancel?kind=refund.create");
  await page.getByLabel("wrong for").check();
  await page.getByLabel("Why do you cancel them?").fill("wrong amount");
  for (const response of await submitTwice()) assert.match(response, /You canceled 1 action/);
});

test("an open form enables no effect, and keeps its choice after a rejection", async t => {
  const { page, go, origin, press, operation } = await openForms(t);
  await go("operations/{lost}/failed");
  const noEffect = page.getByRole("radio", { name: "The provider confirms" });
  const reason = page.getByLabel("How did you determine");
  assert.ok(await noEffect.isDisabled());
  await reason.fill(" ");
  await page.getByRole("radio", { name: "may still arrive" }).check();
  await press("Record as failed");
  await says(page, "Not recorded");
  assert.ok(await page.getByRole("radio", { name: "may still arrive" }).isChecked());

  await reason.fill("the provider's ticket 7");
  await fetch(origin + "/ten-minutes-later", { method: "POST" });
  await noEffect.check(); // it waits until the choice is enabled
  assert.equal(await reason.inputValue(), "the provider's ticket 7");
  await press("Record as failed");
  assert.equal((await operation("lost")).no_effect, true);
});

test("after Back, a request's page confirms only its own decision, and keeps updating", async t => {
  const { page, go, post, press } = await openForms(t);
  await go("requests/{first}");
  await press("Deny");
  await says(page, "You denied first");
  await page.getByLabel("I have read this request").check();
  await press("Approve");
  await page.goBack();
  await says(page, "The action hasn't started yet");
  assert.equal(await page.getByText("You denied").count(), 0);

  const { operation, task } = await (await post("tasks", "alice", { under: { grant: "second" } })).json();
  await post(`tasks/${operation.id}/report`, "alice", { token: task.token, outcome: { status: "succeeded" } });
  await says(page, "The action happened");
});
