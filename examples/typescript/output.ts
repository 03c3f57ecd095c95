import { connect, events, ok, type Schemas, StarlingError } from "./starling.js";

const params = { path: { task: process.argv[2] ?? "" } };
const body = await ok(connect().GET("/v1/watch/output/{task}", { params, parseAs: "stream" }));
const chunks: unknown[] = [];
for await (const { event, data } of events<Schemas["OutputStream"]>(body)) {
  if (event === "error") throw new StarlingError(data);
  if (event !== "chunk") continue;
  chunks.length = data.index; // a void marker takes back the chunks after these
  if (!data.void) chunks.push(data.data);
  process.stdout.write(data.void ? `\n${chunks.join("")}` : String(data.data));
}
