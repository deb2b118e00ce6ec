/**
 * Controls who writes to a node's volumes (docs/internals/volumes.md). A user is either a task or
 * container that has processes, or work that access.ts has admitted.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { errorMessage } from "@skein/common/error-message";
import type { TaskId } from "@skein/common/ids";
import type { Clock } from "@skein/common/io/clock";
import { taskName } from "@skein/common/model/task";
import type { VolumeJobOf } from "@skein/common/model/volume-job";
import { fail, ok, type Result } from "@skein/common/result";
import { readBootId } from "@skein/common/system/process/boot-id";
import type { Assignment } from "@skein/common/wire/dispatch-messages";
import { listVolumeMounts } from "../../agent/task-conflict.ts";
import type { Cgroups } from "../../engine/limits/cgroup.ts";
import type { FreezerGroup } from "../../engine/limits/freezer.ts";
import { ProcessTrees, type TaskProcessTree } from "../../engine/process/process-tree.ts";
import type { ProcessEngine } from "../../engine/process-engine.ts";
import type { UsedVolume, VolumeUser } from "../../engine/volumes/access.ts";
import type { VolumeStore } from "../../engine/volumes/store.ts";
import type { Pause, VolumeWriters } from "../interfaces.ts";
import { listUnsettledFiles } from "./direct-io.ts";
import { GroupPause } from "./pause.ts";
import { gatherTaskProcesses, openTaskGroup } from "./task-group.ts";

/** A pause or a lock waits this long for work that it cannot stop, such as `docker cp`. */
const VOLUME_WORK_WAIT_MS = 10_000;
const USERS_POLL_MS = 10;

interface TaskLookup {
  task(taskId: TaskId): { assignment(): Assignment | undefined } | undefined;
}
type TreeList = Pick<ProcessEngine, "listTrees">;
type Freezer = Pick<Cgroups, "findFreezer">;

export interface VolumeWritersDeps {
  readonly volumes: VolumeStore;
  readonly clock: Clock;
  readonly engine: TreeList;
  readonly cgroups: Freezer;
  readonly worker: TaskLookup;
  readonly standalone: TaskLookup & TreeList & { readonly cgroups: Freezer };
}

interface RunningUser {
  readonly name: string;
  /** Undefined if the task's record is unreadable. It may then write to any volume. */
  readonly volumes: readonly UsedVolume[] | undefined;
  readonly tree: TaskProcessTree;
  readonly isStandalone: boolean;
}

/** Selects the mounts that matter. */
type MountFilter = (mount: UsedVolume) => boolean;

export class NodeVolumeWriters implements VolumeWriters {
  readonly #deps: VolumeWritersDeps;
  readonly #trees: ProcessTrees;

  constructor(deps: VolumeWritersDeps) {
    this.#deps = deps;
    this.#trees = new ProcessTrees(readBootId(), deps.clock);
  }

  async freeze(volumes: readonly string[], limitMs: number): Promise<Result<Pause, string>> {
    const { volumes: store, clock } = this.#deps;
    const { access } = store;
    while (access.pause !== undefined) await access.pause.ended;
    const filter = writesTo(volumes);
    const pause = new GroupPause(store.root, clock);
    access.pause = {
      covers: (user) => this.#matches(user, filter),
      interrupt: (reason) => pause.interrupt(reason),
      ended: pause.ended.then(() => {
        access.pause = undefined;
      }),
    };
    try {
      const groups = await this.#gather(filter, pause);
      await pause.freeze(groups, limitMs);
      const unsettled = listUnsettledFiles(groups, clock.wall());
      // Without writers, the limit only ends the wait of new ones.
      const watch = groups.length === 0 ? this.watch(volumes) : undefined;
      const thaw = async (): Promise<Result<number, string>> => {
        const writer = watch?.end();
        const result = await pause.thaw();
        if (watch === undefined) return result;
        return writer === undefined ? ok(0) : fail(`${writer} began after the limit of the pause`);
      };
      return ok({ unsettled, thaw });
    } catch (error) {
      pause.interrupt(errorMessage(error));
      await pause.ended;
      return fail(`cannot pause the writers of ${volumes.join(", ")}: ${errorMessage(error)}`);
    }
  }

  list(volumes: readonly string[]): readonly string[] {
    return this.#listNames(writesTo(volumes));
  }

  /** Like `list`, but read-only mounts count. */
  listUsers(volumes: readonly string[]): readonly string[] {
    return this.#listNames(({ name }) => volumes.includes(name));
  }

  watch(volumes: readonly string[]): { end(): string | undefined } {
    const { watchers } = this.#deps.volumes.access;
    let [writer] = this.list(volumes);
    const watcher = (user: VolumeUser): void => {
      if (user.volumes.some(writesTo(volumes))) writer ??= user.name;
    };
    watchers.add(watcher);
    return {
      end: () => {
        watchers.delete(watcher);
        return writer;
      },
    };
  }

  async setLocks(jobs: readonly VolumeJobOf<"lock">[]): Promise<void> {
    this.#deps.volumes.access.setLocks(jobs.flatMap(({ volumes }) => volumes));
  }

  async waitUntilUnused(
    job: VolumeJobOf<"lock">,
    signal: AbortSignal,
  ): Promise<Result<void, string>> {
    const { clock } = this.#deps;
    const names = job.volumes.map(({ name }) => name);
    const filter: MountFilter = ({ name }) => names.includes(name);
    for (const since = clock.now(); !signal.aborted; await sleep(USERS_POLL_MS)) {
      const running = this.#listRunning(filter);
      const container = running.find(({ isStandalone }) => isStandalone);
      if (container !== undefined) {
        const remedy = "stop it with docker stop, and try again";
        return fail(`${container.name} uses ${names.join(", ")} and is no task; ${remedy}`);
      }
      const [work] = this.#listWork(filter).filter(({ taskId }) => taskId === undefined);
      if (work === undefined && running.length === 0) return ok(undefined);
      if (running.length === 0 && work && clock.now() - since >= VOLUME_WORK_WAIT_MS)
        return fail(`${work.name} still uses ${names.join(", ")}; try again when it has ended`);
    }
    return fail("the lock was cancelled");
  }

  /** Returns groups that have every writer. This takes time, but the tasks still run. */
  async #gather(filter: MountFilter, pause: GroupPause): Promise<readonly FreezerGroup[]> {
    const { clock } = this.#deps;
    // From now on their checks enter the group, so a slow one delays only the first pause.
    for (const user of this.#listRunning(filter)) this.#openGroup(user);
    for (const since = clock.now(); ; await sleep(USERS_POLL_MS)) {
      pause.requireActive();
      const [work] = this.#listWork(filter);
      if (work === undefined) break;
      if (clock.now() - since >= VOLUME_WORK_WAIT_MS)
        throw new Error(`${work.name} is in progress; try again when it has ended`);
    }
    const gatherOne = async (user: RunningUser): Promise<FreezerGroup> => {
      const group = this.#openGroup(user);
      await gatherTaskProcesses(this.#trees, user.tree, group).catch((error: unknown) => {
        throw new Error(`${user.name}: ${errorMessage(error)}; restart it`);
      });
      return group;
    };
    return Promise.all(this.#listRunning(filter).map(gatherOne));
  }

  #openGroup({ tree, isStandalone }: RunningUser): FreezerGroup {
    const { standalone, cgroups, volumes } = this.#deps;
    const folder = (isStandalone ? standalone.cgroups : cgroups).findFreezer();
    if (!folder.ok) throw new Error(folder.error);
    const group = openTaskGroup(tree, folder.value);
    volumes.access.countPause(tree.taskId);
    return group;
  }

  #listNames(filter: MountFilter): readonly string[] {
    const work = this.#listWork(filter).filter(({ taskId }) => taskId === undefined);
    return [...new Set([...this.#listRunning(filter), ...work].map(({ name }) => name))];
  }

  #listWork(filter: MountFilter): readonly VolumeUser[] {
    return this.#deps.volumes.access.listUsers().filter((user) => this.#matches(user, filter));
  }

  #matches({ volumes, taskId }: VolumeUser, filter: MountFilter): boolean {
    if (taskId === undefined) return volumes.some(filter);
    return this.#listRunning(filter, taskId).length > 0;
  }

  #listRunning(filter: MountFilter, only?: TaskId): readonly RunningUser[] {
    const { engine, worker, standalone } = this.#deps;
    const list = (trees: TreeList, tasks: TaskLookup, isStandalone: boolean) =>
      trees
        .listTrees()
        .filter(({ taskId }) => only === undefined || taskId === only)
        .map((tree) => toRunningUser(tree, tasks.task(tree.taskId)?.assignment(), isStandalone));
    const all = [...list(engine, worker, false), ...list(standalone, standalone, true)];
    return all.filter(({ volumes }) => volumes?.some(filter) ?? true);
  }
}

function writesTo(volumes: readonly string[]): MountFilter {
  return ({ name, readOnly }) => readOnly !== true && volumes.includes(name);
}

function toRunningUser(
  tree: TaskProcessTree,
  assignment: Assignment | undefined,
  isStandalone: boolean,
): RunningUser {
  const known = assignment && (isStandalone ? assignment.serviceName : taskName(assignment));
  const name = known ?? `${tree.taskId}, whose record is unreadable,`;
  const mounts = assignment && listVolumeMounts(assignment);
  const volumes = mounts?.map(({ source, readOnly }) => ({ name: source, readOnly }));
  return { name: isStandalone ? `container ${name}` : name, volumes, tree, isStandalone };
}
