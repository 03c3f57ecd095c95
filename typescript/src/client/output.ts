// The items of a task's output, and what remains valid of them.

import type * as api from "../generated/routes.js";

/**
 * A chunk of a task's output. One that is `void` takes back the chunks of its `task` from its
 * `index` on, or all items if its `task` is "". One with a `question` or a `failure` is no chunk.
 */
export type Chunk<T = unknown> = Omit<api.OutputChunk, "data"> & { data: T };

/** Keeps what is valid of an output, with or without subtasks. */
export class OutputCollector<T = unknown> {
  /** In the order of their arrival. */
  chunks: Chunk<T>[] = [];
  /** The open ones, by id. */
  readonly questions = new Map<string, api.OutputQuestion>();

  /** Applies the next item that `mesh.output()` has yielded. */
  add(chunk: Chunk<T>): void {
    const { question, task, index } = chunk;
    if (question?.open) this.questions.set(question.id, question);
    else if (question) this.questions.delete(question.id);
    else if (chunk.void) {
      const isVoid = (each: Chunk<T>): boolean =>
        (!task || each.task === task) && each.index >= index;
      this.chunks = this.chunks.filter((each) => !isVoid(each));
      if (!task) this.questions.clear();
    } else if (!chunk.failure) this.chunks.push(chunk);
  }

  /** Joins the chunks that are strings, of all tasks or of the one with this `chunk.task`. */
  text(task?: string): string {
    const chosen = this.chunks.filter((each) => task === undefined || each.task === task);
    return chosen.map(({ data }) => (typeof data === "string" ? data : "")).join("");
  }
}
