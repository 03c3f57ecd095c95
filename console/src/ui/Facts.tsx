import { Fragment, type ReactNode } from "react";

/** Names and values. A row without a value is left out. */
type Props = { rows: [string, ReactNode][] };

const given = ({ rows }: Props) => rows.filter(([, value]) => value || value === 0);

export function Facts(props: Props) {
  return (
    <dl className="facts">
      {given(props).map(([name, value]) => (
        <Fragment key={name}>
          <dt>{name}</dt>
          <dd>{value}</dd>
        </Fragment>
      ))}
    </dl>
  );
}

/** The same, side by side. */
export function Strip(props: Props) {
  return (
    <dl className="strip">
      {given(props).map(([name, value]) => (
        <div key={name}>
          <dt>{name}</dt>
          <dd>{value}</dd>
        </div>
      ))}
    </dl>
  );
}
