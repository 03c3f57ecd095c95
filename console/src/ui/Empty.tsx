import type { ReactNode } from "react";
import { Icon, type IconName } from "./Icon";
import { Command } from "./Shell";

type Props = {
  icon: IconName;
  title: string;
  command?: string;
  action?: ReactNode;
  children?: ReactNode;
};

export function Empty({ icon, title, command, action, children }: Props) {
  return (
    <div className="empty">
      <Icon name={icon} tone="faint" />
      <b>{title}</b>
      {children && <p className="soft">{children}</p>}
      {command && <Command text={command} />}
      {action}
    </div>
  );
}

/** `clear` is the address without the filter. */
export function NoMatch({ title, clear }: { title: string; clear: string }) {
  return (
    <Empty
      icon="search"
      title={title}
      action={
        <a className="button" href={clear}>
          Clear the filter
        </a>
      }
    />
  );
}
