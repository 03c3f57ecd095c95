// The screens in the order of the side bar. To add a screen, add a row.

import type { ComponentType } from "react";
import { Agents } from "../screens/agents/Agents";
import { Events } from "../screens/events/Events";
import { Find } from "../screens/find/Find";
import { Inbox } from "../screens/inbox/Inbox";
import { Limits } from "../screens/limits/Limits";
import { Nodes } from "../screens/nodes/Nodes";
import { Overview } from "../screens/overview/Overview";
import { WindowChoice } from "../screens/overview/WindowChoice";
import { Query } from "../screens/query/Query";
import { Records } from "../screens/records/Records";
import { Schedules } from "../screens/schedules/Schedules";
import { Simulations } from "../screens/simulations/Simulations";
import { Tasks } from "../screens/tasks/Tasks";
import { Why } from "../screens/why/Why";
import type { IconName, Tone } from "../ui/Icon";

type Counted = "questions" | "conflicts" | "groups_troubled" | "nodes_troubled";

export type Screen = {
  path: string;
  title: string;
  icon: IconName;
  /** The heading in the side bar. A screen without a group is not listed there. */
  group?: string;
  view: ComponentType;
  /** Further controls in the top bar. */
  tools?: ComponentType;
  /** The count that follows the title in the side bar, unless it is zero. */
  badge?: { of: Counted; tone: Tone; meaning: string };
};

const WORK = "Work and data";

export const SCREENS: Screen[] = [
  {
    path: "overview",
    title: "Overview",
    icon: "overview",
    group: "",
    view: Overview,
    tools: WindowChoice,
  },
  {
    path: "inbox",
    title: "Inbox",
    icon: "inbox",
    group: "",
    view: Inbox,
    badge: { of: "questions", tone: "busy", meaning: "open" },
  },
  { path: "why", title: "Why", icon: "why", group: "", view: Why },
  { path: "tasks", title: "Tasks", icon: "tasks", group: WORK, view: Tasks },
  { path: "schedules", title: "Schedules", icon: "clock", group: WORK, view: Schedules },
  {
    path: "events",
    title: "Events",
    icon: "events",
    group: WORK,
    view: Events,
    badge: { of: "groups_troubled", tone: "bad", meaning: "in trouble" },
  },
  {
    path: "records",
    title: "Records",
    icon: "records",
    group: WORK,
    view: Records,
    badge: { of: "conflicts", tone: "warn", meaning: "in conflict" },
  },
  { path: "query", title: "Query", icon: "query", group: WORK, view: Query },
  { path: "limits", title: "Limits", icon: "limits", group: WORK, view: Limits },
  { path: "agents", title: "Agents", icon: "agents", group: "Mesh", view: Agents },
  {
    path: "nodes",
    title: "Nodes",
    icon: "nodes",
    group: "Mesh",
    view: Nodes,
    badge: { of: "nodes_troubled", tone: "bad", meaning: "in trouble" },
  },
  { path: "simulations", title: "Simulations", icon: "sim", group: "Mesh", view: Simulations },
  { path: "find", title: "Search", icon: "search", view: Find },
];
