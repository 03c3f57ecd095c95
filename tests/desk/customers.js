// Chats with the desk in Chromium until its input ends: `node customers.js URL CUSTOMERS`.
// Prints what each customer has sent and sees, and the refunds that it has approved as staff.
const { chromium } = require("playwright-core");

const [url, count] = process.argv.slice(2);
const pause = (ms) => new Promise((resolve) => setTimeout(resolve, ms));
let isOver = false;
process.stdin.on("end", () => (isOver = true)).resume();

async function chat(page, customer) {
  const sent = [];
  const approved = [];
  for (let round = 0; !isOver; round++) {
    const order = `c${customer}-${round}`;
    for (const text of [`Refund ${round + 1} EUR for order ${order}.`, "Thanks.", "Hello?"]) {
      await page.getByLabel("Message").fill(text);
      await page.keyboard.press("Enter");
      sent.push(text);
    }
    if (customer % 4 === 0) await page.reload().catch(() => reopen(page));
    if (customer % 4 === 1) await pause(20_000); // the task is suspended while it waits
    while (await page.locator('[aria-busy="true"]').count()) {
      approved.push(...(await page.evaluate(approve, `order ${order}?`)));
      await pause(1000);
    }
    await pause(Math.random() * 10_000);
  }
  const markers = await page.evaluate(() => Number(sessionStorage.markers ?? 0));
  return { sent, approved, markers, replies: await page.locator(".reply").allTextContents() };
}

// Other tabs add and remove cards all the time, so a click at a position could hit another one.
function approve(ending) {
  const cards = [...document.querySelectorAll("#questions > :not([hidden])")];
  const own = cards.filter((card) => card.querySelector("p").textContent.endsWith(ending));
  for (const card of own) card.querySelector("button").click();
  return own.map((card) => card.id);
}

function countMarkers() {
  window.EventSource = class extends EventSource {
    constructor(url) {
      super(url);
      this.addEventListener("message", ({ data }) => {
        if (JSON.parse(data).void) sessionStorage.markers = Number(sessionStorage.markers ?? 0) + 1;
      });
    }
  };
}

async function reopen(page) {
  while (!(await page.goto(url).catch(() => null))) await pause(1000);
}

async function main() {
  const browser = await chromium.launch({
    executablePath: process.env.CHROMIUM ?? "/usr/bin/chromium",
  });
  const [pages, errors] = [[], []];
  while (pages.length < count) {
    const page = await browser.newPage();
    page.setDefaultTimeout(120_000);
    page.on("pageerror", (error) => errors.push(String(error)));
    await page.addInitScript(countMarkers);
    await reopen(page);
    pages.push(page);
  }
  const chats = await Promise.all(pages.map(chat));
  await browser.close();
  console.log(JSON.stringify({ chats, errors }));
}

main();
