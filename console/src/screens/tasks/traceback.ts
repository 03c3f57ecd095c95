// Folds the frames of libraries in a Python traceback. Any other text stays as it is.

/** Lines of the traceback. `own` marks a frame of the user, and `folded` counts hidden frames. */
export type Passage = { text: string; own?: boolean; folded?: number };

type Block = { text: string; margin?: string; file?: string };

// An exception group indents its members behind bars.
const FRAME = /^([ |]*)File "(.*)", line \d+/;
const RUNTIME =
  /\/starling\/((a2a|langgraph|testing)\/)?\w+\.py$|\/lib\/python[\d.]+\/(?!site-|dist-)|^<frozen /;
const INSTALLED = /\/(?:site|dist)-packages\/([^/.]+)/;

function blocksOf(traceback: string): Block[] {
  const blocks: Block[] = [];
  for (const text of traceback.trimEnd().split("\n")) {
    const [, margin, file] = FRAME.exec(text) ?? [];
    const last = blocks.at(-1);
    if (file === undefined && last?.file && text.startsWith(`${last.margin}  `)) {
      last.text += `\n${text}`;
    } else {
      blocks.push({ text, margin, file });
    }
  }
  return blocks;
}

function libraryOf(file: string): string {
  if (!RUNTIME.test(file)) return INSTALLED.exec(file)?.[1] ?? "";
  return file.includes("/starling/") ? "starling" : "Python";
}

function fold(frames: Block[]): Passage {
  const libraries = new Set(frames.map(({ file = "" }) => libraryOf(file)));
  const what = frames.length === 1 ? "1 frame" : `${frames.length} frames`;
  const text = `${frames[0]?.margin}… ${what} in ${[...libraries].join(", ")}`;
  return { text, folded: frames.length };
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
    if (block.file && !own && blocks[index + 1]?.file) {
      hidden.push(block);
      continue;
    }
    const leads = own && !blocks[index - hidden.length - 1]?.file;
    if (hidden.length > 0)
      passages.push(leads ? { text: "", folded: hidden.length } : fold(hidden));
    hidden = [];
    passages.push({ text: block.text, own });
  }
  return passages;
}
