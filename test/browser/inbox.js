// A supervisor works through 300 requests from 20 askers.
import assert from "node:assert/strict";
import { test } from "node:test";
import { desktop, keyboard, long, open, phone, says } from "./browser.js";

// busy opens the inbox. Its list urgent has all requests that wait, from the HTTP API, by their deadlines.
async function busy(t, options) {
  const site = await open(t, options, "busy");
  const all = [];
  for (let cursor = ""; cursor !== undefined; ) {
    const list = await site.api(`approvals?limit=100${cursor && "&cursor=" + cursor}`);
    all.push(...list.approvals.filter(r => r.status === "waiting"));
    cursor = list.next || undefined;
  }
  assert.deepEqual([all.length, new Set(all.map(r => r.for)).size], [300, 20]);
  const urgent = all.sort((a, b) => Date.parse(a.answer_by) - Date.parse(b.answer_by)).map(r => r.id);
  const bobs = async name => (await site.answers(name)).filter(answer => answer.startsWith("bob")).join();
  await site.go("");
  return { ...site, urgent, bobs };
}

const loaded = async (page, act) => { await Promise.all([page.waitForEvent("load"), act()]); };

// The buttons ignore the mouse for a moment after a page has loaded. A test needn't wait for that.
const arrive = page => page.evaluate(() => document.getAnimations().forEach(animation => animation.finish()));

test("the most urgent is first, a ticket is found, and ten take two clicks each", async t => {
  const { page, go, urgent, bobs } = await busy(t);
  await says(page, "300 requests are waiting for you");
  assert.deepEqual(await page.locator("td.ticket").allTextContents(), urgent.slice(0, 25));

  await page.getByRole("searchbox").fill("SUP-4377");
  await loaded(page, () => page.keyboard.press("Enter"));
  assert.deepEqual(await page.locator("td.ticket").allTextContents(), ["SUP-4377"]);

  await go("");
  for (const [n, id] of urgent.slice(0, 10).entries()) {
    if (n === 0) await loaded(page, () => page.locator("tbody tr").first().click());
    else await page.getByLabel("I have read this request").click();
    await arrive(page);
    await loaded(page, () => page.getByRole("button", { name: n % 3 ? "Approve" : "Deny" }).click());
    await says(page, `You ${n % 3 ? "approved" : "denied"} ${id}`);
    assert.equal(await bobs(id), n % 3 ? "bob yes" : "bob no");
  }
  assert.equal(await bobs(urgent[10]), "");
  await go("");
  await says(page, "290 requests are waiting for you");
});

test("ten are answered by keyboard, without JavaScript", async t => {
  const { page, urgent, bobs } = await busy(t, { javaScriptEnabled: false, viewport: phone });
  const { type, use } = keyboard(page);
  await use("Refund");
  for (const [n, id] of urgent.slice(0, 10).entries()) {
    if (n > 0) await type("I have read", " ");
    await use("Approve");
    assert.equal(await bobs(id), "bob yes");
  }
  assert.equal(await bobs(urgent[10]), "");
});

for (const [javaScriptEnabled, viewport] of [[false, desktop], [true, phone]].slice(0, long ? 2 : 1)) {
  test(`no repeated click or held key answers the next request, JavaScript ${javaScriptEnabled}`, async t => {
    const { page, go, urgent, bobs } = await busy(t, { javaScriptEnabled, viewport });
    const button = name => page.getByRole("button", { name });
    const posts = [];
    page.on("request", r => r.method() === "POST" && posts.push(r.url()));
    await go(`requests/{${urgent[0]}}`);
    await button("Approve").focus();
    await loaded(page, () => page.keyboard.down("Enter"));
    await arrive(page);
    const hold = async key => {
      for (let n = 0; n < 4; n++) await page.keyboard.down(key);
      await page.keyboard.up(key);
    };
    await hold("Enter");
    await hold(" ");

    // Wherever the pointer was, its clicks all land on the same thing.
    const box = page.getByLabel("I have read this request");
    for (const target of [button("Approve"), button("Deny"), box]) {
      await target.evaluate(e => e.scrollIntoView({ block: "center", behavior: "instant" }));
      const { x, y, width, height } = await target.boundingBox();
      await page.mouse.click(x + width / 2, y + height / 2, { clickCount: 3 });
    }
    assert.ok(await box.isChecked());
    await hold("Enter"); // on the check box
    assert.equal(posts.length, 1);
    assert.deepEqual([await bobs(urgent[0]), await bobs(urgent[1])], ["bob yes", ""]);

    await loaded(page, () => button("Approve").dblclick());
    await says(page, `You approved ${urgent[1]}`);
    assert.deepEqual([await bobs(urgent[1]), await bobs(urgent[2])], ["bob yes", ""]);
  });
}
