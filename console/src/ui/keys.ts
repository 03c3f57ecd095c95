import { useEffect } from "react";

const TEXT_FIELDS = "textarea, select, input:not([type=radio]), dialog *";

/** Handles single keys outside text fields and dialogs. `handle` says whether it used the key. */
export function useShortcut(handle: (key: string) => boolean): void {
  useEffect(() => {
    function onKey(event: KeyboardEvent): void {
      if (event.ctrlKey || event.metaKey || event.altKey) return;
      if (event.target instanceof Element && event.target.matches(TEXT_FIELDS)) return;
      if (handle(event.key)) event.preventDefault();
    }
    addEventListener("keydown", onKey);
    return () => removeEventListener("keydown", onKey);
  }, [handle]);
}
