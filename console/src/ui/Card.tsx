import { type ReactNode, useId } from "react";

type Props = {
  title: string;
  hint?: ReactNode;
  actions?: ReactNode;
  note?: ReactNode;
  children?: ReactNode;
};

export function Card({ title, hint, actions, note, children }: Props) {
  const id = useId();
  return (
    <section className="card" aria-labelledby={id}>
      <div className="head">
        <h2 id={id}>{title}</h2>
        {hint && <span className="faint small hint">{hint}</span>}
        {actions && <div className="push line">{actions}</div>}
      </div>
      {children}
      {note && <p className="note">{note}</p>}
    </section>
  );
}

/** A titled part without a frame. */
export function Part({ title, children }: { title: string; children: ReactNode }) {
  return (
    <div className="stack tight">
      <h2>{title}</h2>
      {children}
    </div>
  );
}
