// Saves a picture of the console's overview. Arguments: the link, and the file to write.

import { chromium } from "playwright-core";

async function main(link: string, path: string) {
  const executablePath = process.env.CHROMIUM ?? "/usr/bin/chromium";
  const browser = await chromium.launch({ executablePath, args: ["--no-sandbox"] });
  try {
    const page = await browser.newPage({ viewport: { width: 1440, height: 1132 } });
    await page.goto(link);
    await page.locator(".gauge").first().waitFor();
    await page.waitForTimeout(1000); // The page chooses the window of a young mesh.
    await page.locator('main[aria-busy="false"]').waitFor();
    await page.screenshot({ path });
  } finally {
    await browser.close();
  }
}

const [link, path] = process.argv.slice(2);
if (!link || !path) throw new Error("usage: screenshot LINK FILE");
void main(link, path);
