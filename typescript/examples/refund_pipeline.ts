// The pipeline of docs/guides/refund-pipeline.md, whose books stay exact after any crash.
import { Agent, Retry, type Task } from "starling-mesh";
import { z } from "zod";
import { bank } from "./bank.js";

const Claim = z.looseObject({ order: z.string(), customer: z.string(), euros: z.number() });
type Claim = z.infer<typeof Claim>;
const EXPERTS = ["risk", "support"];
const YES_NO = ["yes", "no"];

const agent = new Agent("refunds");
const mesh = agent.mesh;

async function assess(claim: Claim): Promise<number> {
  const options = { agents: EXPERTS, within: "30s" };
  const { answers, partial } = await mesh.askAll("assess", claim, options);
  if (partial) throw new Retry({ after: "1s" });
  return Math.min(claim.euros, ...Object.values(answers).map(Number));
}

async function approvedAmount(claim: Claim, task: Task): Promise<number> {
  const euros = await task.step("assess", () => assess(claim));
  const question = `Refund ${euros} EUR for ${claim.order}?`;
  const vote = await task.decide("vote", question, YES_NO, { electors: EXPERTS, data: claim });
  if (vote.decided !== "yes") return 0;
  const review = await task.askHuman("review", question, YES_NO);
  return review.answer === "yes" ? euros : 0;
}

async function payAndBook(claim: Claim, task: Task, euros: number): Promise<void> {
  await task.step("pay", ({ key }) => bank.transfer(claim.order, euros, key));
  await task.step("book", ({ key }) =>
    mesh.update<number>(`ledger/${claim.customer}`, (sum = 0) => sum + euros, { id: key }),
  );
}

const refund = agent.skill("refund", { input: Claim, slots: 32 }, async (claim, task) => {
  const euros = await task.lock("customer", `customer/${claim.customer}`, () =>
    task.reserve("budget", "refunds", claim.euros, async (held) => {
      const approved = await approvedAmount(claim, task);
      if (approved > 0) await payAndBook(claim, task, approved);
      held.settle(approved);
      return approved;
    }),
  );
  const outcome = { order: claim.order, euros };
  await task.step("notify", () => mesh.send("service", outcome));
  await task.step("announce", () => mesh.publish("refund.closed", outcome));
  return euros;
});

agent.on("refund.requested", { group: "refunds", from: "start", input: Claim }, async (event) => {
  await mesh.submit(refund, event.data, { id: event.data.order, attempts: 10 });
});

await agent.run();
