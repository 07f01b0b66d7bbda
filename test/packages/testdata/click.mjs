// Opens the server's link and a request's link in Chromium, and clicks a button.
import { chromium } from "playwright-core";

const [executablePath, signIn, request, name] = process.argv.slice(2);
const browser = await chromium.launch({
  executablePath,
  args: ["--disable-gpu", "--disable-quic", "--no-proxy-server", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"],
});
const page = await browser.newPage();
page.setDefaultTimeout(120_000);
await page.goto(signIn);
await page.goto(request);
await page.getByRole("button", { name }).click();
await page.getByText("You approved").first().waitFor();
await browser.close();
