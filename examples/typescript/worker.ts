import { setTimeout as sleep } from "node:timers/promises";
import { serve } from "./serve.js";

await serve("greet", 2, async (task, signal) => {
  if (typeof task.payload !== "string") throw new TypeError("the payload must be a name");
  await sleep(200, null, { signal }); // stands in for real work
  return `Hello, ${task.payload}!`;
});
