// A scripted model with OpenAI's API, on the loopback interface.

import { once } from "node:events";
import { createServer, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { json } from "node:stream/consumers";
import type { TestContext } from "node:test";
import { createOpenAICompatible } from "@ai-sdk/openai-compatible";

export interface Asked {
  messages: { role: string; content: string }[];
  stream?: boolean;
}

/** A text, calls of tools, or a function that responds by itself. */
export type Reply = string | [tool: string, input: object][] | ((response: ServerResponse) => void);

export function modelAt(baseURL: string) {
  return createOpenAICompatible({ name: "test", baseURL, includeUsage: true })("small");
}

/** Each reply costs 10 input and 5 output tokens. */
export async function serveModel(t: TestContext, script: (asked: Asked, count: number) => Reply) {
  const requests: Asked[] = [];
  const server = createServer(async (request, response) => {
    const asked = (await json(request)) as Asked;
    const reply = script(asked, requests.push(asked));
    if (typeof reply === "function") return reply(response);
    const calls = typeof reply === "string" ? undefined : reply.map(([name, input], index) =>
      ({ index, id: `call-${index}`, function: { name, arguments: JSON.stringify(input) } }));
    const [content, finish_reason] = calls ? ["", "tool_calls"] : [reply as string, "stop"];
    const usage = { prompt_tokens: 10, completion_tokens: 5 };
    if (!asked.stream) {
      const message = { role: "assistant", content, tool_calls: calls };
      return response.end(JSON.stringify({ choices: [{ message, finish_reason }], usage }));
    }
    for (const word of content.split(/(?<= )/)) response.write(delta({ content: word }));
    response.end(event({ choices: [{ delta: { tool_calls: calls }, finish_reason }], usage }));
  }).listen(0, "127.0.0.1");
  t.after(() => server.close().closeAllConnections());
  await once(server, "listening");
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return { url, requests, model: modelAt(url) };
}

export function event(document: object): string {
  return `data: ${JSON.stringify(document)}\n\n`;
}

export function delta(part: object): string {
  return event({ choices: [{ delta: part }] });
}

export function refusal(status: number, error: object = {}, headers = {}): Reply {
  const body = JSON.stringify({ error: { message: "refused", ...error } });
  return (response) => response.writeHead(status, headers).end(body);
}
