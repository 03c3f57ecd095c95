// Trades the one-time code in the address for a token.

import { type Failure, failureOf, request } from "./client";
import { type Session, saveSession } from "./session";
import { Store } from "./store";

export const login = new Store<{ pending: boolean; failure?: Failure }>({ pending: false });

export async function redeemLink(): Promise<void> {
  const code = /^#code=(.*)$/.exec(location.hash)?.[1];
  if (code === undefined) return;
  history.replaceState(null, "", "#/overview");
  login.set({ pending: true });
  try {
    saveSession(await request<Session>("POST", "/v1/console/login", { code }));
    login.set({ pending: false });
  } catch (error) {
    login.set({ pending: false, failure: failureOf(error) });
  }
}
