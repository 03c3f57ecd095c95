// Keeps the navigation usable if a screen cannot draw a response.

import { Component, type ReactNode } from "react";
import { Empty } from "../ui/Empty";

type State = { error?: unknown };

export class Boundary extends Component<{ children: ReactNode }, State> {
  state: State = {};

  static getDerivedStateFromError(error: unknown): State {
    return { error };
  }

  render(): ReactNode {
    if (this.state.error === undefined) return this.props.children;
    const reload = (
      <button className="button" type="button" onClick={() => location.reload()}>
        Load the page again
      </button>
    );
    return (
      <Empty icon="alert" title="The console could not draw this screen" action={reload}>
        {String(this.state.error)}
      </Empty>
    );
  }
}
