// The keys as a tree of prefixes. One branch is open, and each level has its own cursor.

import { withQuery } from "../../api/client";
import { useResource } from "../../api/resource";
import type * as Api from "../../openapi";
import { useAddress } from "../../shell/address";
import { count } from "../../text/format";
import { Empty, NoMatch } from "../../ui/Empty";
import { Pager } from "../../ui/Filters";
import { Icon } from "../../ui/Icon";
import { List, Row } from "../../ui/List";
import { Loaded } from "../../ui/Loaded";
import { Tag } from "../../ui/Tag";
import { Age } from "../../ui/Time";
import { isReserved } from "./rights";

type Folder = NonNullable<Api.EntryPage["prefixes"]>[number];
type Branch = { name: string; folder?: Folder; entry?: Api.Entry };

const PAGE = 50;

const cursorName = (prefix: string) => `after:${prefix}`;
const folderOf = (key: string) => key.slice(0, key.lastIndexOf("/") + 1);

/** The console's token may not list the mesh's own keys. */
export function foldersOf(page: Api.EntryPage): Folder[] {
  return (page.prefixes ?? []).filter((folder) => !isReserved(folder.prefix));
}

/** A page has an entry for each type of a key, and the tree has one row for the key. */
export function keysOf({ items }: Api.EntryPage): Api.Entry[] {
  const keys = new Map<string, Api.Entry>();
  for (const entry of items) {
    const other = keys.get(entry.key);
    const newest = other && other.age_ms < entry.age_ms ? other : entry;
    keys.set(entry.key, other ? { ...newest, conflicted: true } : entry);
  }
  return [...keys.values()];
}

export function useLevel(prefix: string) {
  const after = useAddress().get(cursorName(prefix));
  const path = withQuery("/v1/state", { delimiter: "/", prefix, after, max: PAGE });
  return { ...useResource<Api.EntryPage>(path, "records", { restMs: 5000 }), paged: after !== "" };
}

/** The open branch: the parameter `open`, or else the selected key's. It ends in a slash. */
function useOpenBranch(): string {
  const address = useAddress();
  return address.get("open") || folderOf(address.get("key"));
}

function Children({ prefix }: { prefix: string }) {
  return (
    <li className="branch">
      <Loaded from={useLevel(prefix)}>
        {(page) => <Level label={`Under ${prefix}`} prefix={prefix} base={prefix} page={page} />}
      </Loaded>
    </li>
  );
}

function FolderRow({ folder, base }: { folder: Folder; base: string }) {
  const open = useOpenBranch().startsWith(folder.prefix);
  // A dot matches no prefix, so it closes all branches.
  const href = useAddress().with({ open: open ? base || "." : folder.prefix });
  return (
    <>
      <Row
        href={href}
        icon={<Icon name={open ? "down" : "right"} tone="faint" label={open ? "Close" : "Open"} />}
        aside={count(folder.keys) + (folder.exact ? "" : "+")}
      >
        <code className="cut">
          <b>{folder.prefix.slice(base.length)}</b>
        </code>
        {folder.strict && <Tag>strict</Tag>}
        {folder.is_volatile && <Tag>volatile</Tag>}
      </Row>
      {open && <Children prefix={folder.prefix} />}
    </>
  );
}

function KeyRow({ entry, base }: { entry: Api.Entry; base: string }) {
  const address = useAddress();
  const href = address.with({ key: entry.key, open: useOpenBranch() || "." });
  return (
    <Row
      href={href}
      current={entry.key === address.get("key")}
      icon={entry.conflicted && <Icon name="fork" tone="warn" label="Conflict" />}
      aside={<Age at={entry.written_at} />}
    >
      <code className="soft cut">{entry.key.slice(base.length) || entry.key}</code>
    </Row>
  );
}

/** The rows show their names without `base`. */
function Level({
  label,
  prefix,
  base,
  page,
}: {
  label: string;
  prefix: string;
  base: string;
  page: Api.EntryPage;
}) {
  const branches: Branch[] = [
    ...foldersOf(page).map((folder) => ({ name: `prefix ${folder.prefix}`, folder })),
    ...keysOf(page).map((entry) => ({ name: `key ${entry.key}`, entry })),
  ];
  return (
    <>
      <List label={label} look="keys" items={branches} keyOf={(branch) => branch.name}>
        {({ folder, entry }) =>
          folder ? (
            <FolderRow folder={folder} base={base} />
          ) : (
            entry && <KeyRow entry={entry} base={base} />
          )
        }
      </List>
      <Pager page={page} name={cursorName(prefix)} next="More keys" />
    </>
  );
}

export function KeyTree({ prefix, page }: { prefix: string; page: Api.EntryPage }) {
  const address = useAddress();
  if (
    page.items.length > 0 ||
    foldersOf(page).length > 0 ||
    page.more ||
    address.get(cursorName(prefix))
  ) {
    return (
      <div className="tree">
        <Level label="Keys" prefix={prefix} base="" page={page} />
      </div>
    );
  }
  if (prefix)
    return (
      <NoMatch title={`No key begins with “${prefix}”`} clear={address.with({ prefix: null })} />
    );
  return (
    <Empty
      icon="records"
      title="No record was written yet"
      command="starling set stock/sku-42 31"
    />
  );
}
