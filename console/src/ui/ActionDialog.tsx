// Changes ask first, in a dialog that names their effect. The dialog belongs to the page, so it
// stays open, with the versions that the person saw, while the screen behind it changes.

import { type FormEvent, type ReactNode, useEffect, useId, useRef } from "react";
import { useChange, useObstacle } from "../api/change";
import { Store, useStore } from "../api/store";
import { Problem } from "./Banner";
import { notify } from "./Notice";

type Action = {
  title: string;
  effect: ReactNode;
  /** The label of the button that sends the change. */
  confirm: string;
  fields?: ReactNode;
  /** Sends the change under the idempotency key `id`, and returns a confirmation. */
  send: (field: (name: string) => string, id: string) => Promise<string>;
};

const open = new Store<Action | null>(null);

/** `refusal` says why the node would refuse this change. */
type ButtonProps = Action & { label: string; refusal?: string };

export function ActionButton({ label, refusal, ...action }: ButtonProps) {
  const obstacle = useObstacle() ?? refusal;
  return (
    <button
      className="button"
      type="button"
      disabled={obstacle !== undefined}
      title={obstacle}
      onClick={() => open.set(action)}
    >
      <span className="cut">{label}…</span>
    </button>
  );
}

type FieldProps = {
  name: string;
  label: string;
  initial?: string;
  rows?: number;
  code?: boolean;
  required?: boolean;
};

export function TextField({ name, label, initial, rows = 2, code, required }: FieldProps) {
  const id = useId();
  return (
    <div className="stack tight">
      <label htmlFor={id}>
        <b>{label}</b>
      </label>
      <textarea
        id={id}
        name={name}
        rows={rows}
        defaultValue={initial}
        className={code ? "mono" : undefined}
        spellCheck={!code}
        required={required}
        onChange={({ target }) =>
          target.setCustomValidity(required && !target.value.trim() ? "Fill in this field." : "")
        }
      />
    </div>
  );
}

type SelectProps = { name: string; label: string; options: string[]; initial?: string };

export function SelectField({ name, label, options, initial }: SelectProps) {
  const id = useId();
  return (
    <div className="stack tight">
      <label htmlFor={id}>
        <b>{label}</b>
      </label>
      <select id={id} name={name} defaultValue={initial}>
        {options.map((option) => (
          <option key={option} value={option}>
            {option}
          </option>
        ))}
      </select>
    </div>
  );
}

function Dialog({ action }: { action: Action }) {
  const dialog = useRef<HTMLDialogElement>(null);
  const title = useId();
  const obstacle = useObstacle();
  const { send, sending, failure, undecided } = useChange();
  useEffect(() => dialog.current?.showModal(), []);
  function submit(event: FormEvent<HTMLFormElement>): void {
    event.preventDefault();
    const form = new FormData(event.currentTarget);
    send(async (id) => {
      notify(await action.send((name) => String(form.get(name) ?? ""), id));
      dialog.current?.close();
    });
  }
  return (
    <dialog ref={dialog} aria-labelledby={title} onClose={() => open.set(null)}>
      <form className="stack" onSubmit={submit}>
        <h2 className="title" id={title}>
          {action.title}
        </h2>
        <p className="soft">{action.effect}</p>
        {action.fields && (
          <fieldset className="stack" disabled={undecided}>
            {action.fields}
          </fieldset>
        )}
        {failure && <Problem failure={failure} />}
        <div className="line wrap">
          <span className="faint small">{sending ? "Sending…" : obstacle}</span>
          <button
            className="button push large"
            type="button"
            onClick={() => dialog.current?.close()}
          >
            Close
          </button>
          <button
            className="button primary"
            type="submit"
            disabled={obstacle !== undefined}
            aria-disabled={sending}
          >
            {undecided ? "Send again" : action.confirm}
          </button>
        </div>
      </form>
    </dialog>
  );
}

export function ActionDialog() {
  const action = useStore(open);
  return action && <Dialog action={action} />;
}
