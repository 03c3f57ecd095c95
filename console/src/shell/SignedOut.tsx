import type { Failure } from "../api/client";
import { Problem } from "../ui/Banner";
import { Icon } from "../ui/Icon";

export function SignedOut({ failure }: { failure?: Failure }) {
  const used = failure?.name === "token_refused";
  return (
    <main className="alone empty">
      <Icon name="lock" tone="faint" />
      <h1>{used ? "This link was used already" : "You are signed out"}</h1>
      <p className="soft">
        A link works once, and a session lasts 12 hours. This command prints a new link.
      </p>
      <pre className="code">starling console</pre>
      {failure && !used && <Problem failure={failure} />}
    </main>
  );
}
