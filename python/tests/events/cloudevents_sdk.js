// Events of the official SDK for JavaScript, there and back: node cloudevents_sdk.js SOCKET
const assert = require("node:assert");
const http = require("node:http");
const { CloudEvent, HTTP } = require("cloudevents");

const samples = {
  object: [{ left: 3, by: "Ännchen" }, "application/json"],
  list: [[1, 2.5, null], undefined],
  text: ["ERROR: disk full", "text/plain"],
  bytes: [new Uint8Array([0, 255, 10]), "application/octet-stream"],
  nothing: [undefined, undefined],
};

function ask(method, path, message = {}) {
  const sent = { socketPath: process.argv[2], method, path, headers: message.headers };
  return new Promise((resolve, reject) => {
    const request = http.request(sent, async (answer) => {
      const parts = await answer.toArray();
      const text = Buffer.concat(parts).toString();
      answer.statusCode === 200 ? resolve(JSON.parse(text)) : reject(new Error(text));
    });
    request.on("error", reject).end(message.body);
  });
}

async function thereAndBack(mode, name) {
  const [data, datacontenttype] = samples[name];
  const type = `js.${mode}.${name}`;
  const source = "https://example.com/webhook?a=1";
  const subject = "lamp 1, 100 %";
  const event = new CloudEvent({ type, source, subject, data, datacontenttype, partitionkey: "a" });
  assert.strictEqual((await ask("POST", "/v1/events", HTTP[mode](event))).id, event.id);
  const { items } = await ask("GET", `/v1/events/list?from=start&type=${type}`);
  assert.strictEqual(items.length, 1);
  const headers = { "content-type": "application/cloudevents+json" };
  const back = HTTP.toEvent({ headers, body: JSON.stringify(items[0]) });
  for (const field of ["id", "type", "source", "subject", "time", "partitionkey"]) {
    assert.deepStrictEqual(back[field], event[field], `${type}: ${field}`);
  }
  const seen = ArrayBuffer.isView(back.data) ? Uint8Array.from(back.data) : back.data;
  assert.deepStrictEqual(seen, data, `${type}: data`);
}

async function main() {
  for (const mode of ["binary", "structured"]) {
    for (const name of Object.keys(samples)) await thereAndBack(mode, name);
  }
}

main().catch((error) => {
  console.error(error);
  process.exitCode = 1;
});
