// Sends the chunks that handlers emit. All runs of a connection share one request at a time.
//
// Invariants:
//   I1  A run's chunks reach its node in order, and before its next step, wait or report.
//   I2  No chunk of a step arrives after the news that this try of the step has failed.
//   I3  Under a new award, a run sends again what a replay would emit. The node drops repetitions.
//   I4  The node has a run's notices (include/starling/task_output.hpp) before what they concern.

import { isUint8Array } from "node:util/types";
import { errorOf, Unknown, ValueTooLong } from "../errors.js";
import type { Emission, EmitReports, EmittedChunk } from "../generated/routes.js";
import { performance } from "../host.js";
import { scopes } from "../scope.js";
import { Condition, pause } from "../timing.js";
import type { Transport } from "../transport/transport.js";
import { decode, encode } from "../values.js";
import type { Attempt } from "./attempt.js";
import type { Call } from "./call.js";

const CHUNK_BYTES = 64 * 1024;
const CHUNKS_PER_REQUEST = 1000;
const REQUEST_BYTES = 128 * 1024;
const LINGER = 4; // milliseconds between two requests; the first chunk after a pause leaves at once
const FIRST_HALF = /[\ud800-\udbff]/; // of a surrogate pair
const FROM_START = "starling/from-start";
const FROM_SAVED = "starling/from-saved";

interface Chunk {
  fields: EmittedChunk;
  step?: Call;
  size: number;
}

const outboxes = new WeakMap<Transport, Outbox>();

/** The chunks of one run. */
export class RunOutput {
  readonly #outbox: Outbox;
  readonly #progress = new Condition();
  readonly #halves = new Map<Call | undefined, string>();
  #sent: Chunk[] = []; // I3
  #sending: Chunk[] = [];
  #unsent: Chunk[] = [];
  #number = 0;
  #done = 0; // counts the chunks that have left the queue
  #refusal?: Error;
  #origin = FROM_SAVED; // as the node will know it
  #mayRepeatSaved: boolean;
  #hasForgotten = false;

  constructor(private readonly attempt: Attempt) {
    const { saved, feedback, steps } = attempt.assignment;
    const { transport } = attempt.worker;
    this.#mayRepeatSaved = (saved ?? null) !== null;
    this.#outbox = outboxes.get(transport) ?? new Outbox(transport);
    outboxes.set(transport, this.#outbox);
    // After a rejection, the output may have chunks of steps that this run does not reach.
    if (feedback?.length && steps?.length) this.#unsent.push(notice("starling/lists-steps"));
  }

  async add(given: unknown, step?: Call): Promise<void> {
    const data = typeof given === "string" ? this.#whole(given, step) : given;
    const text = encode(data);
    const size =
      Buffer.byteLength(typeof data === "string" || isUint8Array(data) ? data : text);
    if (size > CHUNK_BYTES) {
      const message = `the chunk has ${size} bytes, and the limit is 64 KiB`;
      throw new ValueTooLong(message, { hint: "split it" });
    }
    this.throwRefusal();
    this.#append({ fields: { data: decode(text), step: step?.name }, step, size });
    if (this.#unsent.length >= CHUNKS_PER_REQUEST) await this.flush();
  }

  /** The chunks of this recorded step follow those that the run has emitted. */
  replayed(step: Call): void {
    this.#append({ fields: { data: null, step: step.name, restarts: true }, size: 256 });
  }

  /** Throws, once, the error with which the node has refused an earlier chunk. */
  throwRefusal(): void {
    const refusal = this.#refusal;
    this.#refusal = undefined;
    if (refusal) throw refusal;
  }

  /** I1 and I2. Chunks that other steps add meanwhile do not delay it. */
  async flush(): Promise<void> {
    this.#tellOrigin();
    if (this.#unsent.length) this.#outbox.wake(this);
    let [epoch, until] = ["", 0];
    await this.#progress.until(() => {
      if (epoch !== this.attempt.epoch) {
        epoch = this.attempt.epoch;
        until = this.#done + this.#sending.length + this.#unsent.length;
      }
      return this.#done >= until && this.#sending.every((chunk) => this.#counts(chunk));
    });
  }

  /** A run that resumes from the saved value does not emit the handler's chunks again. */
  forgetSaved(): void {
    this.#sent = this.#sent.filter(({ fields }) => fields.step ?? fields.part);
    this.#hasForgotten = true;
  }

  renew(): void {
    this.#unsent = [...this.#sent.splice(0), ...this.#sending.splice(0), ...this.#unsent];
    if (this.#hasForgotten) { // what is sent again no longer begins at the start
      this.#unsent = this.#unsent.filter((chunk) => chunk.fields.part !== FROM_START);
      this.#mayRepeatSaved = false;
    }
    this.#outbox.wake(this);
  }

  /** The run's part of the next request, and its size. */
  take(): [Emission, number] {
    let [size, count] = [256, 0];
    for (const chunk of this.#unsent) {
      if (size >= REQUEST_BYTES || this.#sending.length === CHUNKS_PER_REQUEST) break;
      count++;
      if (this.#counts(chunk)) this.#sending.push(chunk);
      else this.#done++;
      size += chunk.size + 64;
    }
    this.#unsent.splice(0, count);
    const { assignment, epoch } = this.attempt;
    const chunks = this.#sending.map((chunk) => chunk.fields);
    return [{ task: assignment.id, epoch, number: ++this.#number, chunks }, size];
  }

  acknowledge(refusal?: Error): void {
    this.#refusal ??= refusal;
    this.#done += this.#sending.length;
    this.#sent.push(...this.#sending.splice(0));
    this.#progress.notify();
    if (this.#unsent.length) this.#outbox.wake(this);
  }

  /** A text that ends inside a character leaves that to the next text of its step. */
  #whole(piece: string, step?: Call): string {
    const text = (this.#halves.get(step) ?? "") + piece;
    this.#halves.delete(step);
    if (!FIRST_HALF.test(text.slice(-1))) return text;
    this.#halves.set(step, text.slice(-1));
    return text.slice(0, -1);
  }

  #append(chunk: Chunk): void {
    this.#tellOrigin();
    this.#unsent.push(chunk);
    this.#outbox.wake(this);
  }

  /** I4 */
  #tellOrigin(): void {
    const isFromStart = this.#mayRepeatSaved && !this.attempt.choices.hasReadSaved;
    const origin = isFromStart ? FROM_START : FROM_SAVED;
    if (origin !== this.#origin) this.#unsent.push(notice((this.#origin = origin)));
  }

  /** Whether the try of its step may still be recorded. */
  #counts({ step }: Chunk): boolean {
    const { delivery } = this.attempt;
    if (!step || step.aborted) return !step;
    return delivery.isOpen(step) || (!delivery.isOver && delivery.running.has(step));
  }
}

function notice(part: string): Chunk {
  return { fields: { data: null, part, restarts: true }, size: 64 };
}

class Outbox {
  readonly #due = new Set<RunOutput>();
  #isSending = false;

  constructor(private readonly transport: Transport) {}

  wake(run: RunOutput): void {
    this.#due.add(run);
    if (!this.#isSending) void scopes.run(undefined, () => this.#sendAll()); // it serves all runs
  }

  async #sendAll(): Promise<void> {
    this.#isSending = true;
    while (this.#due.size) {
      const [began, parts] = [performance.now(), new Map<RunOutput, Emission>()];
      let room = REQUEST_BYTES;
      for (const run of this.#due) {
        const [part, size] = run.take();
        this.#due.delete(run);
        parts.set(run, part);
        if ((room -= size) <= 0) break;
      }
      await this.#send(parts);
      await pause(Math.max(0, began + LINGER - performance.now()));
    }
    this.#isSending = false;
  }

  async #send(parts: Map<RunOutput, Emission>): Promise<void> {
    const body = { runs: [...parts.values()] };
    try {
      const reports = await this.transport.report<EmitReports>("/v1/output", body, Unknown);
      [...parts.keys()].forEach((run, index) => {
        const refusal = reports.items[index]?.error;
        run.acknowledge(refusal && errorOf(refusal));
      });
    } catch (error) {
      for (const [run, part] of parts) { // only the run that has caused the error gets it
        if (parts.size > 1) await this.#send(new Map([[run, part]]));
        else run.acknowledge(error as Error);
      }
    }
  }
}
