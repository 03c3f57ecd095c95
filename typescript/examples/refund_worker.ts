// Runs refund_pipeline.ts for tests/replay/refunds.py: `refund_worker.ts NODE JOURNAL [halt]`.
// It keeps the same journal and halts at the same points as tests/replay/refund_worker.py.
import { appendFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { Agent, Task } from "starling-mesh";
import { bank } from "./bank.js";

type Claim = { order: string; halt: string };
type Handler = (claim: Claim, task: Task) => unknown;
type Method<This> = (this: This, name: string, ...rest: unknown[]) => unknown;

const [node, journal = "", halt] = process.argv.slice(2);
const claims = new WeakMap<Task, Claim>();
let halts = halt !== undefined;
process.on("SIGUSR2", () => (halts = false));

function write(...entry: unknown[]): void {
  appendFileSync(journal, `${JSON.stringify(entry)}\n`);
}

async function reach(task: Task, point: string): Promise<void> {
  const claim = claims.get(task);
  write(claim?.order, point);
  while (halts && claim?.halt === point) await sleep(100);
}

async function between(task: Task, first: string, last: string, call: () => unknown) {
  await reach(task, first);
  const result = await call();
  await reach(task, last);
  return result;
}

function wrap<This extends object>(
  prototype: This,
  method: keyof This,
  around: (original: Method<This>) => Method<This>,
): void {
  Object.assign(prototype, { [method]: around(prototype[method] as Method<This>) });
}

wrap(Agent.prototype, "skill", (skill) => function (name, options, handler) {
  return skill.call(this, name, options, (claim: Claim, task: Task) => {
    claims.set(task, claim);
    return (handler as Handler)(claim, task);
  });
});
wrap(Task.prototype, "step", (step) => function (name, work) {
  const call = work as (context: unknown) => unknown;
  return step.call(this, name, (context: unknown) =>
    between(this, `begun ${name}`, `unrecorded ${name}`, () => call(context)),
  );
});
for (const method of ["step", "decide", "askHuman"] as const) {
  wrap(Task.prototype, method, (call) => function (name, ...rest) {
    return between(this, `before ${name}`, `after ${name}`, () => call.call(this, name, ...rest));
  });
}
bank.transfer = async (order, euros, key) => write(order, "transfer", key, euros);

process.env.STARLING_NODE = node;
await import("./refund_pipeline.js");
