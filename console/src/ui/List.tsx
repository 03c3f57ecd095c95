import { Fragment, type ReactNode } from "react";
import { Steady } from "./Steady";

type ListProps<T> = {
  label: string;
  items: T[];
  keyOf: (item: T) => string;
  look?: string;
  children: (item: T) => ReactNode;
};

/** A list whose rows do not move while they are in use. `children` draws one `li`. */
export function List<T>({ label, items, keyOf, look = "list", children }: ListProps<T>) {
  return (
    <Steady items={items} keyOf={keyOf}>
      {(rows) => (
        <ul className={look} aria-label={label}>
          {rows.map((row) => (
            <Fragment key={keyOf(row)}>{children(row)}</Fragment>
          ))}
        </ul>
      )}
    </Steady>
  );
}

type RowProps = {
  /** Without it, the row is no link. */
  href?: string;
  current?: boolean;
  icon?: ReactNode;
  aside?: ReactNode;
  sub?: ReactNode;
  children: ReactNode;
};

export function Row({ href, current, icon, aside, sub, children }: RowProps) {
  const Item = href ? "a" : "div";
  return (
    <li>
      <Item className="item" href={href} aria-current={current || undefined}>
        {icon || <span />}
        <span className="line">{children}</span>
        <span className="faint small num">{aside}</span>
        {sub && <span className="sub cut">{sub}</span>}
      </Item>
    </li>
  );
}
