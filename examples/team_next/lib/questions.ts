import { Agent, Conflict, DeadLettered, Invalid, NotFound, TaskCancelled } from "starling-mesh";

const { mesh } = new Agent("web"); // it connects at its first call, so a build needs no node

export async function ask(id: string, request: Request): Promise<Response> {
  try {
    await mesh.submit("research", await request.text(), { id: `web/${id}`, ifDead: "keep" });
    return new Response(null, { status: 202 });
  } catch (error) {
    if (!(error instanceof Invalid || error instanceof Conflict)) throw error;
    return new Response(error.message, { status: 400 }); // such as a reused id
  }
}

export function follow(id: string, request: Request): Response {
  const after = request.headers.get("Last-Event-ID") ?? undefined;
  const events = eventsOf(`web/${id}`, after, request.signal);
  const body = new ReadableStream<string>({
    async pull(stream) {
      const { done, value } = await events.next();
      if (done) stream.close();
      else stream.enqueue(value);
    },
  }).pipeThrough(new TextEncoderStream());
  const headers = { "Content-Type": "text/event-stream", "Cache-Control": "no-transform" };
  return new Response(body, { headers });
}

async function* eventsOf(
  task: string, after: string | undefined, signal: AbortSignal,
): AsyncGenerator<string> {
  try {
    for await (const chunk of mesh.output(task, { after, signal, subtasks: true })) {
      yield `id: ${chunk.cursor}\ndata: ${JSON.stringify(chunk)}\n\n`;
    }
    yield `event: end\ndata: ${JSON.stringify(await mesh.result(task))}\n\n`;
  } catch (error) {
    const final = [DeadLettered, TaskCancelled, NotFound, Invalid];
    if (final.some((kind) => error instanceof kind)) yield "event: end\ndata: null\n\n";
    else if (!signal.aborted) throw error; // the browser reconnects
  }
}
