// Places a graph without cycles in columns, so that every arrow points to the right.

export const [BOX_WIDTH, BOX_HEIGHT] = [156, 48];
const [MARGIN, COLUMN_GAP, ROW_GAP] = [16, 38, 12];

/** A task's box or, with no height, the place where its arrows cross a later column. */
type Slot = { id: string; from: Slot[]; height: number; x: number; y: number };

const middle = (slot: Slot) => slot.y + slot.height / 2;

function columnsOf(after: Map<string, string[]>): Slot[][] {
  const columns: Slot[][] = [];
  const trails = new Map<string, Slot[]>(); // the slots of each task, by column
  function add(id: string, column: number, from: Slot[], height: number): Slot {
    const slot = { id, from, height, x: MARGIN + column * (BOX_WIDTH + COLUMN_GAP), y: 0 };
    columns[column] = [...(columns[column] ?? []), slot];
    return slot;
  }
  function reach(id: string, trail: Slot[], column: number): Slot {
    trail[column] ??= add(id, column, [reach(id, trail, column - 1)], 0);
    return trail[column];
  }
  function place(id: string): Slot[] {
    const known = trails.get(id);
    if (known) return known;
    const trail: Slot[] = [];
    trails.set(id, trail);
    // A key that has expired and was offered again can close a cycle. Its trail is still empty.
    const earlier = (after.get(id) ?? []).filter((each) => after.has(each) && place(each).length);
    const column = Math.max(-1, ...earlier.map((each) => place(each).findIndex(Boolean))) + 1;
    const from = earlier.map((each) => reach(each, place(each), column - 1));
    trail[column] = add(id, column, from, BOX_HEIGHT);
    return trail;
  }
  for (const id of after.keys()) place(id);
  return columns;
}

function arrow(from: Slot, to: Slot): string {
  const [start, bend] = [from.x + BOX_WIDTH, to.x - COLUMN_GAP / 2];
  const curve = `M${start} ${middle(from)}C${bend} ${middle(from)} ${bend} ${middle(to)}`;
  const end = to.height > 0 ? "h4m-4 -3.5l4 3.5l-4 3.5" : `h${BOX_WIDTH + 6}`;
  return `${curve} ${to.x - 6} ${middle(to)}${end}`;
}

/** `after` has the predecessors of each task. Those that are not among its keys are ignored. */
export function layOut(after: Map<string, string[]>) {
  const columns = columnsOf(after);
  const heightOf = (column: Slot[]) =>
    column.reduce((sum, slot) => sum + slot.height + ROW_GAP, -ROW_GAP);
  const height = Math.max(...columns.map(heightOf)) + 2 * MARGIN;
  // Few arrows cross if each slot is near those that lead to it.
  const pull = ({ from }: Slot) =>
    from.reduce((sum, slot) => sum + middle(slot), 0) / Math.max(from.length, 1);
  for (const column of columns) {
    let y = (height - heightOf(column)) / 2;
    for (const slot of column.sort((a, b) => pull(a) - pull(b))) {
      slot.y = y;
      y += slot.height + ROW_GAP;
    }
  }
  const slots = columns.flat();
  return {
    width: columns.length * (BOX_WIDTH + COLUMN_GAP) - COLUMN_GAP + 2 * MARGIN,
    height,
    boxes: slots.filter((slot) => slot.height > 0),
    arrows: slots.flatMap((to) => to.from.map((from) => arrow(from, to))).join(""),
  };
}
