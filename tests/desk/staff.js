// Approves the one question on the staff pane: `node staff.js URL`. Prints what the pane shows.
const { chromium } = require("playwright-core");

async function main() {
  const browser = await chromium.launch({
    executablePath: process.env.CHROMIUM ?? "/usr/bin/chromium",
  });
  const page = await browser.newPage();
  page.setDefaultTimeout(120_000);
  await page.goto(process.argv[2]);
  await page.getByRole("button", { name: "Approve" }).click();
  const refusal = await page.getByRole("alert").textContent();
  const questions = await page.locator("#questions p:visible").allTextContents();
  const budget = await page.locator("#budget").textContent();
  await browser.close();
  console.log(JSON.stringify({ refusal, questions, budget }));
}

main();
