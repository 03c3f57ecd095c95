// Finds a node on this machine, as the program `starling` does.
//
// Each node leaves a file with its name, id and socket in the runtime directory, and so does
// `starling dev` for its own. A named dev mesh has the subdirectory mesh-NAME.

import { existsSync, lstatSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import {
  AddressUnsupported, DevNotRunning, Invalid, NodeNotFound, NoNode, SeveralNodes,
} from "../errors.js";
import { Peer } from "./peer.js";

const SERVICE_SOCKET = "/run/starling/node.sock";

interface Listed {
  name: string;
  id: string;
  socket: string;
  isDev: boolean;
}

/** `wanted` is unix:PATH, a path, a name, the start of an id, 2, 2@shop, or empty. */
export async function findLocalPeer(wanted: string): Promise<Peer> {
  if (wanted.startsWith("unix:")) return new Peer(wanted.slice(5));
  if (wanted.includes(":")) {
    const hint = "use unix:PATH, or the connection string that starling token create printed";
    throw new AddressUnsupported("the option node is an address of an unknown kind", { hint });
  }
  if (wanted.includes("/")) return new Peer(wanted);
  let dev = process.env.STARLING_DEV ?? "";
  let nodes = await runningNodes(dev);
  const at = wanted.lastIndexOf("@");
  if (at >= 0 && nodes.every((each) => each.name !== wanted)) {
    dev = wanted.slice(at + 1);
    wanted = wanted.slice(0, at);
    nodes = await runningNodes(dev);
  }
  if (dev && dev !== "dev" && !nodes.length) {
    const hint = `run starling dev --name ${dev} in another terminal`;
    throw new DevNotRunning(`no dev mesh called ${dev} is running`, { hint });
  }
  if (nodes.length) return new Peer(chosen(wanted, nodes).socket);
  const isOwnFolder = ![undefined, "", loginFolder()].includes(process.env.XDG_RUNTIME_DIR);
  if (!wanted && !isOwnFolder && existsSync("/run/starling")) return new Peer(SERVICE_SOCKET);
  const hint = "run starling dev in another terminal, or set STARLING_URL";
  throw new NoNode("none of your nodes is running on this machine", { hint });
}

function chosen(wanted: string, nodes: Listed[]): Listed {
  const name = /^\d+$/.test(wanted) ? `dev-${wanted}` : wanted;
  let found = wanted ? nodes.filter((each) => each.name === name) : nodes;
  if (found[0]?.isDev) return found[0];
  if (!found.length && !/^\d\d?$/.test(wanted)) {
    found = nodes.filter((each) => each.id.startsWith(wanted));
  }
  if (found[0] && found.length === 1) return found[0];
  const names = (found.length ? found : nodes).map((x) => `${x.name} (${x.id.slice(0, 8)})`);
  const hint = "select one with the option node, or with STARLING_NODE";
  if (found.length) throw new SeveralNodes(`several nodes match: ${names.join(", ")}`, { hint });
  throw new NodeNotFound(`no node is called ${wanted}; there are ${names.join(", ")}`, { hint });
}

/** Those of the dev mesh come first. */
async function runningNodes(dev: string): Promise<Listed[]> {
  if (!/^[\w-]{0,32}$/.test(dev)) {
    const hint = "use 1 to 32 letters, digits, - or _";
    throw new Invalid(`${JSON.stringify(dev)} is not a valid name for a dev mesh`, { hint });
  }
  const folders = runtimeFolders(dev && dev !== "dev" ? `mesh-${dev}` : "");
  const nodes = folders.map(devNodes).find((each) => each.length) ?? [];
  for (const folder of folders) {
    for (const file of readdirSync(folder).filter((name) => /^node-.*\.json$/.test(name))) {
      const node = attempted(() => documentAt(join(folder, file)) as Listed);
      if (typeof node?.socket !== "string") continue;
      const known = nodes.find((each) => each.socket === node.socket);
      const isStarting = node.name.startsWith("dev-") &&
        node.socket === join(folder, `${node.name}.sock`);
      if (known) known.id = node.id;
      else if (!isStarting && (await listens(node.socket))) nodes.push({ ...node, isDev: false });
    }
  }
  return nodes;
}

function devNodes(folder: string): Listed[] {
  return attempted(() => {
    const mesh = documentAt(join(folder, "dev.json")) as { pid: number; nodes: Listed[] };
    process.kill(mesh.pid, 0); // throws if it has ended
    return mesh.nodes.map((each) => ({ ...each, id: "", isDev: true }));
  }) ?? [];
}

/** A node that was killed leaves its file behind. */
async function listens(path: string): Promise<boolean> {
  const socket = await new Peer(path).dial().catch(() => undefined);
  return Boolean(socket?.destroy());
}

function loginFolder(): string {
  return `/run/user/${process.geteuid?.()}`;
}

/** A directory that the user has chosen is used alone. */
function runtimeFolders(mesh: string): string[] {
  const { XDG_RUNTIME_DIR: own, TMPDIR: temporary = "" } = process.env;
  const fallback = join(temporary || "/tmp", `starling-${process.geteuid?.()}`);
  const folders = own ? [join(own, "starling")] : [fallback, join(loginFolder(), "starling")];
  if (own === loginFolder()) folders.push(fallback);
  return folders.filter(isPrivate).map((each) => join(each, mesh)).filter(isPrivate);
}

/** Another user could put the address of a false node into a shared folder. */
function isPrivate(folder: string): boolean {
  const status = attempted(() => lstatSync(folder));
  return !!status?.isDirectory() && status.uid === process.geteuid?.() && !(status.mode & 0o077);
}

function documentAt(file: string): unknown {
  return JSON.parse(readFileSync(file, "utf8"));
}

function attempted<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}
