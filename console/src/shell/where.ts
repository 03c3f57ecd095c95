// The name of the selected object, which the top bar and the tab's title show.

import { useEffect } from "react";
import { Store } from "../api/store";

export const where = new Store("");

export function useWhere(name: string): void {
  useEffect(() => {
    where.set(name);
    return () => where.set("");
  }, [name]);
}
