// Loads the tasks that are related to one task: its subtasks, predecessors and dependents.

import { failureOf, request, route, withQuery } from "../../api/client";
import type * as Api from "../../openapi";

const FOLLOWERS = 50;
const DEPTH = 3;
/** The most tasks that a graph has before its task, and the most that it has after it. */
const SIDE = 12;

export type Family = {
  /** By id. A task that the mesh has forgotten is null. */
  tasks: Map<string, Api.Task | null>;
  /** The walk ended at one of its bounds. */
  cut: boolean;
  partial: boolean;
};

/** The listing of a task's subtasks and dependents. */
export function followersPath(id: string): string {
  return withQuery("/v1/tasks", { follows: id, newest: true, max: FOLLOWERS });
}

export function dependentsOf(id: string, followers: Api.TaskPage | undefined): Api.Task[] {
  return followers?.items.filter((task) => task.after.includes(id)) ?? [];
}

/** Goes through the levels on one side of a task. `next` names the neighbours of a task. */
async function walk(
  family: Family,
  start: Api.Task,
  next: (task: Api.Task) => Promise<string[]>,
  load: (id: string) => Promise<Api.Task | null>,
): Promise<void> {
  let [level, room] = [[start], SIDE];
  for (let depth = 0; level.length > 0; depth++) {
    const named = new Set((await Promise.all(level.map(next))).flat());
    const fresh = [...named].filter((id) => !family.tasks.has(id));
    const taken = fresh.slice(0, depth < DEPTH ? room : 0);
    family.cut ||= taken.length < fresh.length;
    room -= taken.length;
    const tasks = await Promise.all(taken.map(load));
    for (const [index, id] of taken.entries()) family.tasks.set(id, tasks[index] ?? null);
    level = tasks.filter((task) => task !== null);
  }
}

/** Returns a function for useResource. It loads a predecessor only until that is done. */
export function familyLoader(): (path: string) => Promise<Family> {
  const known = new Map<string, Api.Task>();

  async function predecessor(id: string): Promise<Api.Task | null> {
    const last = known.get(id);
    if (last?.state === "done") return last;
    try {
      const task = await request<Api.Task>("GET", route`/v1/tasks/${id}`);
      known.set(id, task);
      return task;
    } catch (error) {
      if (failureOf(error).name === "task_not_found") return null;
      throw error;
    }
  }

  return async (path) => {
    const task = await request<Api.Task>("GET", path);
    const family: Family = { tasks: new Map([[task.id, task]]), cut: false, partial: false };
    const listed = new Map<string, Api.Task>();
    async function dependents({ id }: Api.Task): Promise<string[]> {
      const page = await request<Api.TaskPage>("GET", followersPath(id));
      family.cut ||= page.more;
      family.partial ||= page.partial;
      const found = dependentsOf(id, page).reverse();
      for (const each of found) listed.set(each.id, each);
      return found.map((each) => each.id);
    }
    await walk(family, task, async ({ after }) => after, predecessor);
    await walk(family, task, dependents, async (id) => listed.get(id) ?? null);
    return family;
  };
}
