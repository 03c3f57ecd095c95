// Links to the objects that many screens mention.

import { link, whyLink } from "../shell/address";
import { Icon } from "./Icon";

export function WhyButton({ thing }: { thing: string }) {
  return (
    <a className="button" href={whyLink(thing)}>
      <Icon name="why" />
      Why?
    </a>
  );
}

export function WhyLink({ thing, version }: { thing: string; version?: string }) {
  return (
    <a className="link small why-link" href={whyLink(thing, version)}>
      Why?
    </a>
  );
}

export function KeyLink({ name }: { name: string }) {
  return (
    <a className="link" href={link("records", { key: name })}>
      <code>{name}</code>
    </a>
  );
}
