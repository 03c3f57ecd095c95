// The defences that need a browser. python/tests/operations/test_console.py has the others.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer, request } from "node:http";
import type { AddressInfo } from "node:net";
import type { Page } from "playwright-core";
import { group, Tab } from "./browser";
import { runStory } from "./story";

const FOREIGN_ELEMENTS = "#planted, img, iframe, a[href]:not([href^='#'])";

const marked = (text: string) => `${text}<img id=planted src=x onerror=alert(1)>`;

/** The status of a request that the page's script sends. The default token is its own. */
function statusFrom(page: Page, method: string, path: string, token = ""): Promise<number> {
  return page.evaluate(
    async (sent) => {
      const own = () => JSON.parse(localStorage.getItem("starling.console") ?? "{}").token;
      const headers = { Authorization: `Bearer ${sent.token || own()}` };
      const body = sent.method === "GET" ? undefined : '{"value": 1}';
      return (await fetch(sent.path, { method: sent.method, headers, body })).status;
    },
    { method, path, token },
  );
}

group("security", async ({ mesh, check, open }) => {
  const views = await runStory(mesh, marked);
  const tab = await open(mesh.link);
  const { page } = tab;
  await tab.shows("Overview");

  await check("the code leaves the address, and there is no cookie", async () => {
    assert.ok(!page.url().includes("code"));
    assert.deepEqual(await page.context().cookies(), []);
  });

  for (const { screen, title, query, text } of views) {
    await check(`markup stays text on the screen ${title}`, async () => {
      await tab.go(screen, query);
      await tab.showsWith(title, text);
      assert.equal(await page.locator(FOREIGN_ELEMENTS).count(), 0);
      tab.assertNoFault();
    });
  }

  await check("a question shows control characters as escapes", async () => {
    const text = "pay \u202e001\u0085";
    const asked = { id: "turned", question: text, options: [text, "no"], details: { text } };
    await mesh.ask("POST /v1/questions", asked);
    await tab.go("inbox", { id: "turned" });
    await page.getByRole("heading", { name: "pay \\u202e001\\u0085" }).waitFor();
    await tab.reads("from the asker");
    assert.doesNotMatch(await page.locator("body").innerText(), /[\u202e\u0085]/);
  });

  await check("a report of the simulator opens as data", async () => {
    const names = ["title", "verdict", "summary", "command", "idle", "scenario"];
    const report = {
      ...Object.fromEntries(names.map((name) => [name, marked(`the ${name}`)])),
      ...{ format: 1, violations: [marked("broken")], figures: [], charts: [], invariants: [] },
      counts: [{ name: marked("tasks"), value: marked("7") }],
    };
    const data = `<script type="application/json" id="starling-report">${JSON.stringify(report)}`;
    const buffer = Buffer.from(`${marked("")}<script>alert(2)</script>${data}</script>`);
    await tab.go("simulations");
    await page
      .getByLabel("Open a report file")
      .setInputFiles({ name: marked("run"), mimeType: "text/html", buffer });
    await tab.showsWith("Simulations", marked("broken"));
    assert.equal(await page.locator(FOREIGN_ELEMENTS).count(), 0);
    tab.assertNoFault();
  });

  await check("the browser refuses markup from a script", async () => {
    const assign = page.evaluate(() => {
      document.createElement("p").innerHTML = "<b>bold</b>";
    });
    await assert.rejects(assign, /TrustedHTML/);
  });

  await check("a used link signs nobody in", async () => {
    const second = await open(mesh.link);
    await second.page.getByRole("heading", { name: "This link was used already" }).waitFor();
    assert.equal(await second.page.evaluate(() => localStorage.length), 0);
  });

  await check("a wrong token is refused, and signs the page out", async () => {
    const other = await open(await mesh.console());
    await other.shows("Overview");
    assert.equal(await statusFrom(other.page, "GET", "/v1/status"), 200);
    assert.equal(await statusFrom(other.page, "GET", "/v1/status", "st1_wrong"), 401);
    await other.page.evaluate(() => {
      localStorage.setItem("starling.console", '{"token": "st1_wrong", "agent": "dana"}');
    });
    await other.page.reload();
    await other.page.getByRole("heading", { name: "You are signed out" }).waitFor();
  });

  await check("another host name for the same port is refused", async () => {
    // Chromium itself resolves every name under localhost to the loopback address.
    const rebound = tab.origin.replace("127.0.0.1", "rebound.localhost");
    const foreign = await Tab.in(page.context(), `${rebound}/console/`);
    assert.match(await foreign.page.content(), /origin_refused/);
  });

  await check("a page of another port cannot use a code or a token", async () => {
    const link = await mesh.console();
    const { origin } = new URL(link);
    const foreign = await page.context().newPage();
    const server = createServer((_, response) => response.end("another program")).unref();
    await once(server.listen(0, "127.0.0.1"), "listening");
    await foreign.goto(`http://127.0.0.1:${(server.address() as AddressInfo).port}/`);
    const login = `${origin}/v1/console/login`;
    const body = JSON.stringify({ code: link.split("#code=")[1] });
    const [response] = await Promise.all([
      foreign.waitForResponse(login),
      foreign.evaluate((sent) => fetch(sent.login, { ...sent, mode: "no-cors" }).then(() => {}), {
        login,
        body,
        method: "POST",
      }),
    ]);
    assert.equal(response.status(), 403);
    const owner = await open(link);
    await owner.shows("Overview");
    const token = await owner.page.evaluate(
      () => JSON.parse(localStorage.getItem("starling.console") ?? "{}").token,
    );
    const status = `${origin}/v1/status`;
    assert.equal(await statusFrom(owner.page, "GET", status, token), 200);
    await assert.rejects(statusFrom(foreign, "GET", status, token), /Failed to fetch/);
  });

  await check("the console works under the path prefix of a proxy", async () => {
    const { host, hash } = new URL(await mesh.console());
    // As nginx does, it replaces Host, decodes slashes in the path and merges them.
    const proxy = createServer((asked, reply) => {
      const [, path, query] = /^\/mesh([^?]*)(.*)/.exec(asked.url ?? "") ?? ["", "/outside", ""];
      const target = `http://${host}${path?.replace(/(\/|%2F)+/g, "/")}${query}`;
      const options = { method: asked.method, headers: { ...asked.headers, host } };
      const passed = request(target, options, (answer) => {
        answer.pipe(reply.writeHead(answer.statusCode ?? 502, answer.headers));
      });
      asked.pipe(passed.on("error", () => reply.destroy()));
    });
    await once(proxy.listen(0, "127.0.0.1").unref(), "listening");
    const base = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}/mesh`;
    await mesh.run("set", "proxied/../key", "behind-a-proxy");
    const proxied = await open(`${base}/${hash}`);
    await proxied.shows("Overview");
    const read = proxied.page.waitForResponse(/\/mesh\/v1\/state\/proxied/);
    await proxied.page.goto(`${base}/console/#/records?key=proxied/../key`);
    assert.equal((await read).status(), 200);
    await proxied.reads("behind-a-proxy");
    await proxied.page.close();
  });

  await check("a read-only console cannot write", async () => {
    const reader = await open(await mesh.console("--read-only"));
    await reader.shows("Overview");
    await reader.go("records", { key: `stock/${marked("kettle")}` });
    await reader.page.getByRole("button", { name: /^Write/, disabled: true }).waitFor();
    assert.equal(await statusFrom(reader.page, "PUT", "/v1/state/a"), 403);
    await assert.rejects(mesh.ask("GET /v1/state/a"), /404/);
    assert.equal(await statusFrom(page, "PUT", "/v1/state/a"), 200);
  });
});
