// The entry point "starling-mesh/testing". It depends on no test runner.

export { FakeTask, type FakeTaskOptions, type Runnable } from "./fake_task.js";
export type { FakeEvent } from "./fake_waits.js";
export { PrivateMesh, type PrivateNode, type PrivateOptions } from "./private_mesh.js";
