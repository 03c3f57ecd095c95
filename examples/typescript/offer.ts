import { connect, ok } from "./starling.js";

const body = { skill: "greet", payload: process.argv[2], wait: true, timeout_ms: 30_000 };
const task = await ok(connect().POST("/v1/tasks", { body }));
if (task.state !== "done") throw new Error(`the task is ${task.state}: ${task.why}`);
console.log(task.result);
