// The page: the side bar, the top bar and the screen that the address names.

import { useEffect, useMemo } from "react";
import { followFeed } from "../api/feed";
import { login } from "../api/login";
import { loading } from "../api/resource";
import { session } from "../api/session";
import { useStore } from "../api/store";
import { ActionDialog } from "../ui/ActionDialog";
import { Empty } from "../ui/Empty";
import { Notice } from "../ui/Notice";
import { link, useAddress } from "./address";
import { Bar } from "./Bar";
import { Boundary } from "./Boundary";
import { LostBanner } from "./Connection";
import { Side } from "./Side";
import { SignedOut } from "./SignedOut";
import { SCREENS, type Screen } from "./screens";
import { Summary, useLoadedSummary } from "./summary";

const UNKNOWN: Screen = {
  path: "",
  title: "Not found",
  icon: "search",
  view: () => (
    <Empty
      icon="search"
      title="The console has no screen at this address"
      action={
        <a className="button" href={link("overview")}>
          Open the overview
        </a>
      }
    />
  ),
};

function Content({ screen }: { screen: Screen }) {
  const busy = useStore(loading) > 0;
  const view = useMemo(() => <screen.view />, [screen]);
  return (
    <main className="screen" aria-busy={busy}>
      <Bar screen={screen} />
      <LostBanner />
      <div className="content" id="content" tabIndex={-1} key={screen.path}>
        <Boundary>{view}</Boundary>
      </div>
    </main>
  );
}

function Console() {
  const address = useAddress();
  useEffect(followFeed, []);
  const summary = useLoadedSummary();
  return (
    <Summary.Provider value={summary}>
      <div className="app">
        <Side />
        <Content screen={SCREENS.find((each) => each.path === address.screen) ?? UNKNOWN} />
      </div>
      <ActionDialog />
      <Notice />
    </Summary.Provider>
  );
}

export function App() {
  const { pending, failure } = useStore(login);
  const token = useStore(session)?.token;
  if (pending) return null;
  return token ? <Console key={token} /> : <SignedOut failure={failure} />;
}
