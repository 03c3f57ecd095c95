// Refuses the effects of code outside steps, in the process that replays tasks.
//
// It replaces functions of Node.js, so it misses HTTP/2, UDP, other threads or native modules.

import childProcess from "node:child_process";
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { Socket } from "node:net";

const READING_POST = /^\/v1\/(snapshot|search|sql|policy\/check|contracts\/[^/]+\/check)$/;
const WRITING_GET = new RegExp("^/v1/(serve|session|inbox|consultations|holds/.*" +
  "|groups/[^/]+/serve|features/[^/]+/(serve|value))$");
const OF_FILES = [
  "appendFile", "chmod", "copyFile", "cp", "createWriteStream", "link", "mkdir", "rename", "rm",
  "rmdir", "symlink", "truncate", "unlink", "writeFile",
];
const OF_PROCESSES = ["exec", "execFile", "fork", "spawn"];

type Method = (this: unknown, ...given: unknown[]) => unknown;

/** What a request to the mesh does, unless it only reads. */
export function effectOf(method: string, target: string): string | undefined {
  const path = target.replace(/\?.*/, "");
  const reads = method === "GET" ? !WRITING_GET.test(path) : READING_POST.test(path);
  return reads ? undefined : `writes to the mesh (${method} ${path.split("/", 3).join("/")})`;
}

/** `refuse` ends the pass to which the running code belongs, and returns whether there is one. */
export function installGuard(channel: Socket, refuse: (effect: string) => boolean): void {
  const own = new Set<unknown>([channel, process.stdout, process.stderr]);
  // A pool of connections writes outside the scope of its caller, so nothing else leaves either.
  for (const name of ["write", "end"]) {
    replace(Socket.prototype, name, (original) => function (data, ...rest) {
      const isData = typeof data === "string" || ArrayBuffer.isView(data);
      const text = typeof data === "string" ? data : "";
      const [, method, target] = /^(GET|POST) (\/v1\/\S*) /.exec(text) ?? [];
      if (!isData || own.has(this) || (method && target && !effectOf(method, target))) {
        return original.call(this, data, ...rest);
      }
      refuse("sends data over the network");
      return this;
    });
  }
  const guard = (holder: object, names: string[], effect: string): void => {
    for (const name of names.flatMap((each) => [each, `${each}Sync`])) {
      replace(holder, name, (original) => function (...given) {
        const what = `${effect} ${String(given[0]).slice(0, 80)}`;
        if (refuse(what)) throw new Error(`a replay refuses code that ${what}`);
        return original.apply(this, given);
      });
    }
  };
  for (const holder of [fs, fs.promises]) guard(holder, OF_FILES, "changes the file");
  guard(childProcess, OF_PROCESSES, "starts");
  guard(globalThis, ["fetch"], "fetches");
  syncBuiltinESMExports();
}

function replace(holder: object, name: string, wrap: (original: Method) => Method): void {
  const original = Reflect.get(holder, name) as Method | undefined;
  if (original) Reflect.set(holder, name, wrap(original));
}
