// One order's way through a shop, which leaves something to see on every screen.
import { writeFileSync } from "node:fs";
import type * as Api from "../src/openapi";
import { runChat, runStopped } from "./agents";
import { failAtStep, HANGING, runGraph, runSteps, runStuck } from "./durable";
import { type Mesh, until } from "./mesh";

/** An address of the console, and a text that shows that its data has arrived. */
export type View = { screen: string; title: string; query: Record<string, string>; text: string };

type Named = (text: string) => string;
type Work = { id: string; epoch: string };

async function runTasks(mesh: Mesh, named: Named, trace: string): Promise<string[]> {
  const [skill, broken] = [named("book-carrier"), named("print-label")];
  for (const [node, cost] of [2, 3].entries()) {
    const worker = { skill, agent: named(`carrier-${cost}`), bidder: true };
    const at = node + 2;
    await mesh.serve(worker, at, {
      bid: (bid: Work) => mesh.ask(`POST /v1/bids/${bid.id}`, { bid: { cost } }, at),
      task: ({ id, epoch }: Work) =>
        mesh.ask(`POST /v1/tasks/${id}/finish`, { epoch, result: named("booked") }, at),
    });
  }
  await mesh.serve({ skill: broken, agent: named("printer") }, 4, {
    task: (work: Api.Assignment) => failAtStep(mesh, named, work, 4),
  });
  await until("the workers", async () => {
    const agents = await mesh.ask<Api.AgentPage>("GET /v1/agents");
    return agents.items.flatMap((agent) => agent.workers).length === 3;
  });
  const offer = (fields: object) =>
    mesh.ask<Api.Task>("POST /v1/tasks", {
      agent: named("fulfillment"),
      payload: { order: named("o-17") },
      trace,
      ...fields,
    });
  const done = await offer({ skill, key: named("o-17"), bid_within_ms: 30_000 });
  const dead = await offer({ skill: broken, key: named("label-17"), attempts: 1 });
  await offer({ skill: named("clear-customs"), key: named("customs-17") });
  const ends = (id: string, as: (task: Api.Task) => Promise<boolean>) =>
    until(`the end of task ${id}`, async () => as(await mesh.ask(`GET /v1/tasks/${id}`)));
  await ends(done.id, async (task) => task.state === "done");
  await ends(dead.id, async (task) => {
    if (task.state !== "dead") return false;
    if (task.why.includes(named("out of paper"))) return true;
    // On a busy machine, the only attempt can lose its lease instead.
    await mesh.ask(`POST /v1/dead-letters/${task.id}/requeue`);
    return false;
  });
  return [done.id, dead.id];
}

async function runEvents(mesh: Mesh, named: Named, trace: string): Promise<void> {
  const group = `/v1/groups/${encodeURIComponent(named("invoicing"))}`;
  const verdict = { end: "reject", reason: named("no address") };
  await mesh.follow(`GET ${group}/serve`, { type: "order.*", agent: named("billing") }, 1, {
    work: ({ id }: Work) => mesh.ask(`POST ${group}/report`, { id, ...verdict }),
  });
  await until("the group", async () => {
    return (await mesh.ask<Api.GroupList>("GET /v1/groups")).items.length > 0;
  });
  await mesh.ask("POST /v1/events", {
    id: "placed-17",
    type: "order.placed",
    subject: named("o-17"),
    data: { customer: named("Ann") },
    agent: named("shop"),
    trace,
  });
  await until("the dead letter", async () => {
    return (await mesh.ask<Api.DeadEventPage>("GET /v1/dead-events")).items.length > 0;
  });
}

async function runConflict(mesh: Mesh, named: Named, trace: string): Promise<void> {
  const route = `PUT /v1/state/promise/${encodeURIComponent(named("o-17"))}`;
  const write = (agent: string, value: string, node: number) =>
    mesh.ask(
      route,
      { agent: named(agent), value: named(value), reason: named("stock"), trace },
      node,
    );
  await mesh.run("dev", "cut", "5", "--timeout", "60s");
  await write("fulfillment", "next-day", 1);
  await write("pricing", "economy", 5);
  await mesh.run("dev", "heal", "--timeout", "60s");
  await until("the conflict", async () => {
    return (await mesh.ask<Api.ConflictPage>("GET /v1/conflicts")).items.length > 0;
  });
}

/** `named` is applied to every text that a user chooses. */
export async function runStory(mesh: Mesh, named: Named = (text) => text): Promise<View[]> {
  const policy = {
    records: { "promise/": { conflicts: { escalate: "human" } } },
    skills: { [named(HANGING)]: { stuck_after: "1s" } },
  };
  writeFileSync(`${mesh.directory}/policy.json`, JSON.stringify(policy));
  await until("the policy", () => mesh.run("apply", "--force", "policy.json"));
  const { traceparent: trace } = await mesh.ask<{ traceparent: string }>("POST /v1/traces", {
    agent: named("shop"),
    reason: named("Ann ordered a kettle"),
  });
  const stock = `stock/${named("kettle")}`;
  await mesh.ask(`PUT /v1/state/${encodeURIComponent(stock)}`, {
    agent: named("inventory"),
    value: { [named("shelf")]: named("B4"), count: 7 },
    reason: named("counted"),
    trace,
  });
  const [done = "", dead = ""] = await runTasks(mesh, named, trace);
  const [suspended, blocking, stuck, chat, stopped] = await Promise.all([
    runSteps(mesh, named),
    runGraph(mesh, named),
    runStuck(mesh, named),
    runChat(mesh, named),
    runStopped(mesh, named),
  ]);
  await runEvents(mesh, named, trace);
  const limit = `/v1/limits/${encodeURIComponent(named("goodwill"))}`;
  await mesh.ask(`POST ${limit}`, { amount: 500, unit: "EUR" });
  await mesh.ask(`POST ${limit}/reserve`, { id: "refund-17", amount: 40, agent: named("support") });
  await mesh.ask(`POST /v1/schedules/${encodeURIComponent(named("stocktaking"))}`, {
    skill: named("count-stock"),
    cron: "0 6 29 2 *",
    tz: "Europe/Berlin",
  });
  const question = await mesh.question({
    id: "refund-17",
    agent: named("support"),
    question: named("Refund 40 EUR for o-17?"),
    options: [named("yes"), "no"],
    details: { complaint: named("The kettle came late.") },
    keys: [{ key: stock }],
    votes: [{ agent: named("risk"), option: "no", reason: named("third refund"), confidence: 0.6 }],
  });
  await runConflict(mesh, named, trace);

  const promise = `promise/${named("o-17")}`;
  const view = (title: string, query: View["query"], text: string): View => {
    const screen = title === "Search" ? "find" : title.toLowerCase();
    return { screen, title, query, text: named(text) };
  };
  return [
    view("Overview", {}, "carrier-2"),
    view("Inbox", { id: question }, "third refund"),
    view("Why", { thing: promise }, "Ann ordered a kettle"),
    view("Tasks", { id: done }, "booked"),
    view("Tasks", { id: dead }, "in feed_paper"),
    view("Tasks", { id: suspended }, "cool-off"),
    view("Tasks", { state: "dead", id: blocking }, "page-finance"),
    view("Tasks", { state: "stuck", id: stuck }, "reading the scale"),
    view("Tasks", { id: chat }, "I am sorry.\nLet me look."),
    view("Tasks", { state: "diverged", id: stopped }, "charge 'card'"),
    view("Schedules", {}, "count-stock"),
    view("Events", { group: named("invoicing") }, "no address"),
    view("Records", { prefix: "promise/", key: promise }, "next-day"),
    view("Query", { sql: "select key, value, agent, reason, time from state" }, "counted"),
    view("Limits", { name: named("goodwill") }, "support"),
    view("Agents", { name: named("carrier-2") }, "book-carrier"),
    { ...view("Nodes", { name: "dev-2" }, ""), text: "dev-5" },
    view("Search", { q: "stock/" }, "kettle"),
  ];
}
