// Folds the frames of libraries in a Python traceback. Any other text stays as it is.

import { plural } from "../../text/format";

/** Lines of the traceback. `own` marks a frame of the user, and `folded` stands for others. */
export type Passage = { text: string; own?: boolean; folded?: boolean };

/** A frame, which has a `file`, or any other line. A worker can send many `frames` as one line. */
type Block = { text: string; margin?: string; file?: string; frames: number };

// An exception group indents its members behind bars.
const FRAME = /^([ |]*)File "(.*)", line \d+/;
const OMITTED = /^([ |]*)\[(\d+) frames of libraries are omitted\]$/;
// An application may lie in a folder named starling too, so the subpackages are listed.
const SUBPACKAGES =
  "a2a|adapters|client|codec|deploys|langgraph|replay|steps|testing|transport|workers";
const STARLING = String.raw`/starling/((${SUBPACKAGES})/)?\w+\.py$`;
const RUNTIME = new RegExp(String.raw`${STARLING}|/lib/python[\d.]+/(?!site-|dist-)|^<frozen `);
const INSTALLED = /\/(?:site|dist)-packages\/([^/.]+)/;

function blocksOf(traceback: string): Block[] {
  const blocks: Block[] = [];
  for (const text of traceback.trimEnd().split("\n")) {
    const [, margin, file] = FRAME.exec(text) ?? [];
    const [, indent, omitted] = OMITTED.exec(text) ?? [];
    const last = blocks.at(-1);
    if (file === undefined && last?.file && text.startsWith(`${last.margin}  `)) {
      last.text += `\n${text}`;
    } else if (omitted) {
      blocks.push({ text, margin: indent, frames: Number(omitted) });
    } else {
      blocks.push({ text, margin, file, frames: file ? 1 : 0 });
    }
  }
  return blocks;
}

function libraryOf(file: string): string {
  if (!RUNTIME.test(file)) return INSTALLED.exec(file)?.[1] ?? "";
  return file.includes("/starling/") ? "starling" : "Python";
}

function fold(blocks: Block[]): Passage {
  const libraries = new Set(blocks.flatMap(({ file }) => (file ? libraryOf(file) : [])));
  const frames = plural(
    blocks.reduce((sum, block) => sum + block.frames, 0),
    "frame",
  );
  const text = `${blocks[0]?.margin}… ${frames} in ${[...libraries].join(", ") || "libraries"}`;
  return { text, folded: true };
}

/** Each stack begins with the user's first frame, and keeps the frame that raised the error. */
export function folded(traceback: string): Passage[] {
  const blocks = blocksOf(traceback);
  // If the application is installed too, nothing tells it from its libraries.
  const hasOwn = blocks.some(({ file }) => file && !libraryOf(file));
  const isOwn = (file: string) => (hasOwn ? !libraryOf(file) : !RUNTIME.test(file));
  const passages: Passage[] = [];
  let hidden: Block[] = [];
  for (const [index, block] of blocks.entries()) {
    const own = block.file !== undefined && isOwn(block.file);
    if (block.frames > 0 && !own && blocks[index + 1]?.frames) {
      hidden.push(block);
      continue;
    }
    const leads = own && !blocks[index - hidden.length - 1]?.file;
    if (hidden.length > 0) passages.push(leads ? { text: "", folded: true } : fold(hidden));
    hidden = [];
    passages.push({ text: block.text, own });
  }
  return passages;
}
