import { type ReactNode, useLayoutEffect, useRef } from "react";
import { variables } from "./Meter";

type Column = string | { title: string };

const SCROLLBAR_PX = 20;

/** A column of figures, which is aligned to the right. */
export function num(title: string): Column {
  return { title };
}

/** Scrolls sideways in a narrow window, also by keyboard. */
export function Scroll({ label, children }: { label: string; children: ReactNode }) {
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: the arrow keys scroll a focused region
    // biome-ignore lint/a11y/useSemanticElements: a fieldset is for form controls
    <div className="scroll" tabIndex={0} role="group" aria-label={label}>
      {children}
    </div>
  );
}

/** A name that a user chose. A column shows the start of a long one. */
export function Name({ code, children }: { code?: boolean; children: string }) {
  const Element = code ? "code" : "span";
  return (
    <Element className="named cut" title={children}>
      {children}
    </Element>
  );
}

/** Gives a table the class `stacked` once it is wider than its box, until the box is resized. */
function useStacking() {
  const table = useRef<HTMLTableElement>(null);
  useLayoutEffect(() => {
    const [element, box] = [table.current, table.current?.parentElement];
    if (!element || !box) return undefined;
    let [width, frame] = [0, 0];
    const fit = () => {
      // Stacking can make the page longer, and its scrollbar then takes some of the width.
      if (Math.abs(box.clientWidth - width) > SCROLLBAR_PX) {
        element.classList.remove("stacked");
        width = box.clientWidth;
      }
      if (element.offsetWidth > box.clientWidth + 1) element.classList.add("stacked");
    };
    const observer = new ResizeObserver(() => {
      cancelAnimationFrame(frame);
      frame = requestAnimationFrame(fit);
    });
    for (const each of [element, box]) observer.observe(each);
    fit();
    return () => {
      observer.disconnect();
      cancelAnimationFrame(frame);
    };
  }, []);
  return table;
}

/** If its columns do not fit, each row becomes a block whose cells carry their titles. */
export function Table({
  label,
  head,
  children,
}: {
  label: string;
  head: Column[];
  children: ReactNode;
}) {
  const titles = head.map((column, index) => [
    `--title-${index + 1}`,
    JSON.stringify(typeof column === "string" ? column : column.title),
  ]);
  return (
    <Scroll label={label}>
      <table ref={useStacking()} style={variables(Object.fromEntries(titles))}>
        <thead>
          <tr>
            {head.map((column) =>
              typeof column === "string" ? (
                <th key={column}>{column}</th>
              ) : (
                <th key={column.title} className="num">
                  {column.title}
                </th>
              ),
            )}
          </tr>
        </thead>
        <tbody>{children}</tbody>
      </table>
    </Scroll>
  );
}
