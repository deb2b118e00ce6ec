/** Offers the writable layers of ended tasks for eviction, and reports those that went. */
import { existsSync, readdirSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import type { Log } from "@skein/common/io/log";
import { describeEviction, EVICTION_NOTICE_MS } from "@skein/common/model/eviction-notice";
import type { MachineFault } from "@skein/common/model/machine-fault";
import { taskName } from "@skein/common/model/task";
import type { DataSource, EvictableData } from "@skein/common/system/fs/disk-space";
import type { Assignment } from "@skein/common/wire/dispatch-messages";
import type { AgentTask } from "../../agent/task.ts";
import {
  deleteWritableLayer,
  hasIdleLayer,
  locateWritableLayer,
} from "../../engine/container/writable-layer.ts";
import { decideLayerUse, type LayerUse } from "../layer-use.ts";

/** With a service's name, an empty file beside the tasks' directories. It outlives the task. */
const NOTICE_PREFIX = ".evicted-";

type Task = Pick<AgentTask, "assignment" | "status">;

export class EndedLayers {
  readonly #root: string;
  readonly #log: Log;
  /** Wall times, by service name. */
  readonly #evictedAt = new Map<string, number>();

  /** `root` has the tasks' directories. */
  constructor(root: string, log: Log) {
    this.#root = root;
    this.#log = log;

    const names = existsSync(root) ? readdirSync(root) : [];
    for (const name of names.filter((one) => one.startsWith(NOTICE_PREFIX))) {
      const { mtimeMs } = statSync(join(root, name));
      if (Date.now() - mtimeMs > EVICTION_NOTICE_MS) rmSync(join(root, name));
      else this.#evictedAt.set(name.slice(NOTICE_PREFIX.length), mtimeMs);
    }
  }

  toDataSource(tasks: () => readonly Task[], hasLeader: () => boolean): DataSource {
    const select = (use: LayerUse): readonly Assignment[] => {
      const node = { hasLeader: hasLeader(), wall: Date.now() };
      return tasks().flatMap((task) => {
        const assignment = task.assignment();
        return assignment && decideLayerUse(assignment, task.status(), node) === use
          ? assignment
          : [];
      });
    };
    const isUnneeded = ({ taskId }: Assignment): boolean =>
      select("unneeded").some((task) => task.taskId === taskId);

    return {
      directory: this.#root,
      list: () => select("unneeded").flatMap((task) => this.#find(task, isUnneeded) ?? []),
      isIncomplete: () => select("undecided").length > 0,
    };
  }

  faults(now = Date.now()): readonly MachineFault[] {
    const recent = [...this.#evictedAt].filter(([, at]) => now - at <= EVICTION_NOTICE_MS);
    return describeEviction(
      "the writable layers of ended tasks of",
      recent.map(([name]) => name),
    );
  }

  #find(task: Assignment, isUnneeded: (task: Assignment) => boolean): EvictableData | undefined {
    const directory = join(this.#root, task.taskId);
    if (!hasIdleLayer(directory)) return undefined;

    const evict = async (): Promise<void> => {
      // While other layers were deleted, the node may have lost its leader and restarted the task.
      if (isUnneeded(task) && hasIdleLayer(directory)) await this.#evict(task, directory);
    };
    return { id: task.taskId, kind: "layer", path: locateWritableLayer(directory), evict };
  }

  async #evict(task: Assignment, directory: string): Promise<void> {
    this.#evictedAt.set(task.serviceName, Date.now());
    await deleteWritableLayer(directory, join(this.#root, NOTICE_PREFIX + task.serviceName));
    this.#log.write("warn", "writable layer evicted", { task: task.taskId, name: taskName(task) });
  }
}
