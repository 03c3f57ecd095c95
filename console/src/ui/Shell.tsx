import { Fragment } from "react";
import { Icon } from "./Icon";
import { notify } from "./Notice";

export function Copy({ text, label, quiet }: { text: string; label: string; quiet?: boolean }) {
  const copy = () =>
    navigator.clipboard.writeText(text).then(
      () => notify("Copied."),
      () => notify("The browser refused to copy. Select the text and copy it yourself."),
    );
  return (
    <button className={quiet ? "button quiet push" : "button"} type="button" onClick={copy}>
      <Icon name="copy" />
      {label}
    </button>
  );
}

/** Lines break between the words of a command, and not at their hyphens. */
export function Command({ text }: { text: string }) {
  return (
    <pre className="code command">
      {[...text.matchAll(/(\S+)(\s*)/g)].map(({ 1: word, 2: blanks, index }) => (
        <Fragment key={index}>
          <span>{word}</span>
          {blanks}
        </Fragment>
      ))}
    </pre>
  );
}

/** The command that does the same as the screen. */
export function Shell({ command }: { command: string }) {
  return (
    <div className="stack tight">
      <div className="line">
        <h2>In a shell</h2>
        <Copy text={command} label="Copy" quiet />
      </div>
      <Command text={command} />
    </div>
  );
}
