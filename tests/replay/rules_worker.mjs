// Interprets the handlers of rules.json with the TypeScript package: node rules_worker.mjs OPTIONS.
//
// The payload of a task has its `ledger`, and its `handlers` as JSON text (rules_table.py).
import { appendFileSync, readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import {
  Agent, Conflict, DeadLettered, Decline, Reject, Retry, StepFailed,
} from "../../typescript/dist/index.js";

/** The planned failure of a step. */
class Declined extends Error {}

class Interpreter {
  turn = 0;

  constructor(task, ledger) {
    Object.assign(this, { task, ledger });
  }

  /** Returns what the handler has seen. `caught` is the failure that the operations follow. */
  async run(operations, seen = "", caught = undefined) {
    for (const [index, op] of operations.entries()) {
      const suffix = { "": "", turn: this.turn, draft: this.task.feedback.length }[op.per];
      const name = op.name + suffix;
      try {
        seen = await this[op.op](op, name, seen, { caught, isFirst: index === 0 });
      } catch (error) {
        const isPlanned = [Declined, StepFailed, DeadLettered].some((x) => error instanceof x);
        if (!op.catch || !isPlanned) throw error;
        seen = await this.run(op.catch, `${seen}${name}! `, error);
      }
    }
    return seen;
  }

  async step(op, name, seen) {
    const perform = async ({ key, signal }) => {
      this.count(key.slice(key.indexOf("/") + 1));
      const number = this.count(`#${name}`);
      const inner = await this.run(op.do);
      if (op.cancel && number === 1) await this.hang("#hangs", signal);
      if (number <= op.fails) throw new Declined(name);
      return `${name}:${number} ${inner}`;
    };
    const options = op.attempts ? { attempts: op.attempts, backoff: 1 } : {};
    if (op.repeatable) options.repeatable = true;
    if (op.cancel && this.count(`#${op.id}`) <= op.cancel) options.signal = this.cancelSoon();
    return seen + (await this.task.step(name, perform, options));
  }

  async subtask(op, name, seen) {
    return seen + (await this.task.offer("child", op.payload, name ? { name } : {}));
  }

  async sleep(_op, name, seen) {
    await this.task.sleep(name, 1);
    return seen;
  }

  async event(_op, name, seen) {
    await this.task.waitEvent(name, "go", { subject: this.task.key });
    return seen;
  }

  async day(_op, name, seen) {
    await this.task.sleep(name, "1d");
    return seen;
  }

  async write(op, _name, seen) {
    const [{ mesh }, { key }, pass] = [agent, op, this.count(`#${op.id}`)];
    if (op.at.length && !op.at.includes(pass)) return seen;
    if (op.unless && (await mesh.get(op.unless))) return seen;
    const old = await mesh.entry(key);
    const plus = (stored) => ({ v: stored.v + op.plus });
    const value = op.plus ? plus(old.value) : JSON.parse(op.value.replace("$pass", pass));
    const options = op.given_id ? { id: op.given_id } : {};
    if (op.ttl) options.ttl = `${op.ttl}s`;
    if (op.if) options.ifVersion = op.if === "read" ? old.version : "";
    const body = { value, if: op.when || undefined };
    const special = {
      note: () => this.count(key),
      read: () => (old ? this.count(old.value.v) : this.refuse()),
      delete: () => mesh.delete(key),
      update: () => mesh.update(key, plus, { id: key }),
      patch: () => mesh.call("PATCH /v1/state/{key}", { path: { key }, body }),
    }[op.verb];
    try {
      await (special ? special() : mesh[op.verb](key, value, options));
    } catch (error) {
      if (error instanceof Conflict) this.refuse();
      throw error;
    }
    return seen;
  }

  refuse() {
    this.count("refused");
    throw new Declined("refused");
  }

  lock(op, name, seen) {
    return this.task.lock(name, this.task.id, () => this.run(op.do, seen));
  }

  reserve(op, name, seen) {
    return this.task.reserve(name, "rules", 1, () => this.run(op.do, seen));
  }

  async loop(op, _name, start) {
    let [first, seen] = this.task.saved ?? [0, start];
    for (this.turn = first; this.turn < op.turns; this.turn++) {
      seen = await this.run(op.do, seen);
      await this.task.save([this.turn + 1, seen]);
    }
    return seen;
  }

  async exit(op, _name, seen, { caught, isFirst }) {
    if (!op.at.includes(this.count(`#${op.id}`)) && op.at.length) return seen;
    if (op.how === "crash") await this.hang("#crash");
    if (op.how === "retry") throw new Retry({ after: "1s" });
    if (op.how === "reraise") throw caught;
    const Kind = { fail: Error, dead: Reject, decline: Decline }[op.how];
    throw new Kind(op.how, { cause: isFirst ? caught : undefined });
  }

  cancelSoon() {
    const controller = new AbortController();
    void (async () => {
      await sleep(200); // a step that must not start again has time to do so
      while (!this.lines().includes("#hangs")) await sleep(20);
      controller.abort(new Declined("cancelled"));
    })();
    return controller.signal;
  }

  hang(line, signal) {
    this.count(line);
    return sleep(3_600_000, null, { signal });
  }

  lines() {
    return readFileSync(this.ledger, "utf8").split("\n");
  }

  /** Appends a line to the ledger, and returns how often it stands there. */
  count(line) {
    appendFileSync(this.ledger, `${line}\n`);
    return this.lines().filter((each) => each === line).length;
  }
}

const log = () => {}; // handlers fail on purpose
const { agent: name, suffix, release, ...declared } = JSON.parse(process.argv[2]);
const agent = new Agent(name, { log, timeout: "60s", version: `release ${release}` });
const options = { slots: 128, suspendAfter: 0, errors: { Declined }, ...declared };
agent.skill(`typescript${suffix}`, options, ({ ledger, handlers }, task) =>
  new Interpreter(task, ledger).run(JSON.parse(handlers[release] ?? handlers.at(-1))));
await agent.run();
