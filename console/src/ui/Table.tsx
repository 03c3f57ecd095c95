import type { ReactNode } from "react";

type Column = string | { title: string };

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

export function Table({
  label,
  head,
  children,
}: {
  label: string;
  head: Column[];
  children: ReactNode;
}) {
  return (
    <Scroll label={label}>
      <table>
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
