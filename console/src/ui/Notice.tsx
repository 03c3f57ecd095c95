// A short confirmation at the bottom of the page.

import { Store, useStore } from "../api/store";

const SHOWN_MS = 6000;
const notice = new Store("");
let timer: ReturnType<typeof setTimeout> | undefined;

export function notify(text: string): void {
  notice.set(text);
  clearTimeout(timer);
  timer = setTimeout(() => notice.set(""), SHOWN_MS);
}

export function Notice() {
  const text = useStore(notice);
  return (
    <div className="notice" aria-live="polite">
      {text && <p>{text}</p>}
    </div>
  );
}
