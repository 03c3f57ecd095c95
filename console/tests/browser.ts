// Runs a group of tests with one mesh and one Chromium, and watches pages for errors.
import assert from "node:assert/strict";
import { test } from "node:test";
import { type Browser, type BrowserContext, chromium, type Page } from "playwright-core";
import { Mesh, PATIENCE, until } from "./mesh";

export const WIDE = { width: 1440, height: 900 };

export type Group = {
  mesh: Mesh;
  /** Runs one test of the group. */
  check: (name: string, body: () => Promise<void>) => Promise<void>;
  /** Opens a link in a new browser profile. */
  open: (link: string, timezoneId?: string) => Promise<Tab>;
};

export class Tab {
  /** Exceptions, messages of the browser's console, dialogs, and requests that went wrong. */
  readonly faults: string[] = [];

  constructor(
    readonly page: Page,
    readonly origin: string,
  ) {
    page.on("pageerror", (error) => this.faults.push(String(error.stack ?? error)));
    page.on("dialog", (dialog) => {
      this.faults.push(`a dialog says ${dialog.message()}`);
      dialog.dismiss();
    });
    page.on("console", (message) => {
      // The handler of responses below decides which of these are faults.
      if (message.text().startsWith("Failed to load resource")) return;
      if (message.type() === "error") this.faults.push(message.text());
    });
    page.on("request", (request) => {
      if (new URL(request.url()).origin !== origin) this.faults.push(`fetched ${request.url()}`);
    });
    page.on("response", (response) => {
      // A thing may not exist yet, and a node on a busy machine may time out.
      const allowed = response.url().includes("/v1/") ? [200, 404, 503, 504] : [200];
      if (!allowed.includes(response.status())) {
        this.faults.push(`${response.status()} for ${response.url()}`);
      }
    });
  }

  static async in(context: BrowserContext, address: string): Promise<Tab> {
    const tab = new Tab(await context.newPage(), new URL(address).origin);
    await tab.page.goto(address);
    return tab;
  }

  /** Waits for the heading of a screen, and until the screen has loaded. */
  async shows(title: string): Promise<void> {
    await this.page.getByRole("heading", { level: 1, name: title }).waitFor({ state: "attached" });
    await this.page.locator('main[aria-busy="false"]').waitFor();
  }

  async go(screen: string, query: Record<string, string> = {}): Promise<void> {
    await this.page.goto(`${this.origin}/console/#/${screen}?${new URLSearchParams(query)}`);
  }

  /** Waits until the screen has this text. */
  async reads(text: string | RegExp): Promise<void> {
    await this.page.locator("main").filter({ hasText: text }).waitFor();
  }

  /** As shows(). The text proves that the screen has its data, and not only an empty state. */
  async showsWith(title: string, text: string): Promise<void> {
    await this.shows(title);
    await until(`"${text}" on the screen ${title}`, async () => {
      const shown = await this.page.locator("main").textContent();
      if (shown?.includes(text)) return true;
      throw new Error(`it shows: ${shown}`);
    });
    await this.shows(title);
  }

  /** Submits the open dialog until it closes. On a busy machine, a change can be undecided. */
  async confirm(): Promise<void> {
    const dialog = this.page.getByRole("dialog");
    const submit = dialog.locator("[type=submit]");
    await submit.click();
    await until("the dialog to close", async () => {
      const [problem] = await dialog.getByRole("alert").allTextContents();
      if (problem === undefined) return dialog.isHidden();
      await submit.click({ timeout: 10_000 });
      throw new Error(problem);
    });
  }

  assertNoFault(): void {
    assert.deepEqual(this.faults.splice(0), []);
  }
}

async function openIn(browser: Browser, link: string, timezoneId?: string): Promise<Tab> {
  const context = await browser.newContext({ viewport: WIDE, reducedMotion: "reduce", timezoneId });
  context.setDefaultTimeout(PATIENCE);
  return Tab.in(context, link);
}

export function group(name: string, body: (group: Group) => Promise<void>): void {
  test(name, async (context) => {
    const mesh = new Mesh();
    let browser: Browser | undefined;
    try {
      await mesh.start();
      const launched = await chromium.launch({
        executablePath: process.env.CHROMIUM ?? "/usr/bin/chromium",
        timeout: PATIENCE,
      });
      browser = launched;
      await body({
        mesh,
        check: (title, run) => context.test(title, run),
        open: (link, timezoneId) => openIn(launched, link, timezoneId),
      });
    } finally {
      await browser?.close();
      await mesh.stop();
    }
  });
}
