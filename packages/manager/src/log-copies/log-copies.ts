/**
 * Receives the task output that nodes upload to `/log-copies`. Every manager keeps a bounded copy
 * next to its Raft log. The copy is read when the task's node is unreachable, and after the task
 * was deleted.
 */

import { type NodeId, type TaskId, taskId } from "@skein/common/ids";
import type { Log } from "@skein/common/io/log";
import type { Metrics } from "@skein/common/io/metrics";
import type { Link, LinkAcceptor, LinkReceiver } from "@skein/common/io/network";
import { type Task, taskName } from "@skein/common/model/task";
import { isTerminal } from "@skein/common/model/task-state";
import { readSettledWall } from "@skein/common/system/system-clock";
import { decode, encode } from "@skein/common/wire/codec";
import { logCopySchema, type TaskLogChunk } from "@skein/common/wire/log-copy-messages";
import { getDisplayError } from "../store/display-text.ts";
import type { ClusterView, RowChange } from "../store/view.ts";
import { LogCopyFiles } from "./copy-files.ts";
import { type DeletedTask, type LogCopyFile, pickCopiesToRemove } from "./retention.ts";

/** Shortest pause between a node's uploads. Output of the last pause is lost with the node. */
const LOG_COPY_PAUSE_MS_MIN = 2000;
/** The pause grows with the cluster: each of a thousand nodes uploads every twenty seconds. */
const LOG_COPY_PAUSE_MS_PER_NODE = 20;
/** How often a manager removes expired copies. */
const LOG_COPY_SWEEP_MS = 60_000;

export interface LogCopyStoreDeps {
  readonly view: Pick<ClusterView, "tasks" | "nodes">;
  readonly log: Log;
  readonly metrics: Metrics;
}

export class LogCopyStore {
  readonly #deps: LogCopyStoreDeps;
  readonly #files: LogCopyFiles;
  /** Tasks that were deleted before their first upload, which may still come. */
  readonly #awaited = new Map<string, DeletedTask>();
  #marking: Promise<void> = Promise.resolve();
  #isFull = false;

  private constructor(deps: LogCopyStoreDeps, files: LogCopyFiles) {
    this.#deps = deps;
    this.#files = files;
  }

  /** Opens the log copies in `directory`, which is next to the Raft log. */
  static async open(deps: LogCopyStoreDeps, directory: string): Promise<LogCopyStore> {
    const copies = new LogCopyStore(deps, await LogCopyFiles.open(directory));
    const sweep = (): void => {
      copies.sweep().catch((error: unknown) => copies.#warn(error));
    };
    setInterval(sweep, LOG_COPY_SWEEP_MS).unref();
    return copies;
  }

  readonly accept: LinkAcceptor = (peer) => {
    if (this.#isFull) return "the disk of this manager is nearly full";
    return new UploadReceiver((parts) => this.#store(peer.nodeId, parts));
  };

  read(node: NodeId, task: TaskId): Promise<readonly TaskLogChunk[]> {
    return this.#files.read(node, task);
  }

  /** The copies of tasks that are no longer in the store. */
  listDeleted(): readonly Required<LogCopyFile>[] {
    return [...this.#files.files].flatMap(({ deleted, ...file }) =>
      deleted === undefined ? [] : [{ ...file, deleted }],
    );
  }

  /** Call with every change of the store. */
  changed(changes: readonly RowChange[]): void {
    for (const { table, action, before, at = Date.now() } of changes) {
      if (table !== "task" || action !== "remove") continue;
      // The table's name determines the row's type (store/view.ts).
      const task = before as Task;
      const { id, nodeId, serviceId, serviceName } = task;
      if (nodeId === undefined) continue;
      const nodeName = this.#deps.view.nodes.get(nodeId)?.description.hostname ?? nodeId;
      const deleted = {
        serviceId,
        serviceName,
        name: taskName(task),
        nodeName,
        deletedAt: at,
        result: describeResult(task, at),
      };
      // A job's run is recorded even if it printed nothing.
      const file =
        task.iteration === undefined
          ? this.#files.get(nodeId, id)
          : this.#files.getOrAdd(nodeId, id);
      if (file !== undefined) this.#markDeleted(file, deleted);
      else this.#awaited.set(`${nodeId}/${id}`, deleted);
    }
  }

  #markDeleted(file: LogCopyFile, deleted: DeletedTask | undefined): void {
    if (deleted === undefined || file.deleted !== undefined) return;
    file.deleted = deleted;
    // One at a time, because thousands of tasks can be deleted at once.
    this.#marking = this.#marking
      .then(() => this.#files.writeDeletedTask(file, deleted))
      .catch((error: unknown) => this.#warn(error));
  }

  /** Removes the copies that are too old, or above the size limit. */
  async sweep(): Promise<void> {
    const { view, metrics } = this.#deps;
    const now = readSettledWall();
    for (const [key, { deletedAt }] of this.#awaited) {
      if (deletedAt < now - LOG_COPY_SWEEP_MS) this.#awaited.delete(key);
    }
    await this.#marking;
    const missingBytes = this.#files.findShortage()?.bytes ?? 0;
    const isInStore = (file: LogCopyFile): boolean =>
      view.tasks.get(taskId(file.taskId)) !== undefined;
    const state = { now, isInStore, missingBytes };
    for (const file of pickCopiesToRemove([...this.#files.files], state)) {
      await this.#files.remove(file);
    }
    const bytes = [...this.#files.files].reduce((sum, file) => sum + file.bytes, 0);
    metrics.gauge("skein_log_copies_bytes", bytes);
    this.#isFull = this.#files.findShortage() !== undefined;
  }

  /** Stores the parts. Returns the pause until the next upload, or undefined on failure. */
  async #store(node: NodeId, parts: readonly TaskLogChunk[]): Promise<number | undefined> {
    try {
      if (this.#isFull) return undefined;
      for (const task of new Set(parts.map((part) => part.taskId))) {
        const own = parts.filter((part) => part.taskId === task);
        await this.#files.append(node, task, own);
        const file = this.#files.get(node, task);
        if (file !== undefined) this.#markDeleted(file, this.#awaited.get(`${node}/${task}`));
      }
    } catch (error) {
      this.#warn(error);
      return undefined;
    }
    const nodes = this.#deps.view.nodes.list().length;
    return Math.max(LOG_COPY_PAUSE_MS_MIN, nodes * LOG_COPY_PAUSE_MS_PER_NODE);
  }

  #warn(error: unknown): void {
    this.#deps.log.write("warn", "failed to store log copies", { error: String(error) });
  }
}

function describeResult(
  { status, createdAt }: Task,
  deletedAt: number,
): NonNullable<DeletedTask["result"]> {
  if (!isTerminal(status.state)) return { state: "shutdown", createdAt, endedAt: deletedAt };
  const error = getDisplayError(status);
  return {
    state: status.state,
    createdAt,
    endedAt: status.at,
    ...(error !== undefined && { error }),
    ...(status.errorCode !== undefined && { errorCode: status.errorCode }),
  };
}

/** Receives uploads on one node's link. The link is paused while an upload is being written. */
class UploadReceiver implements LinkReceiver {
  readonly #store: (parts: readonly TaskLogChunk[]) => Promise<number | undefined>;
  #link: Link | undefined;
  #last: Promise<void> = Promise.resolve();

  constructor(store: (parts: readonly TaskLogChunk[]) => Promise<number | undefined>) {
    this.#store = store;
  }

  opened(link: Link): void {
    this.#link = link;
  }

  message(bytes: Uint8Array): void {
    const copy = decode(logCopySchema, bytes);
    const link = this.#link;
    if (!copy.ok) return link?.close(`invalid log copy: ${copy.error.reason}`);
    link?.pause();
    this.#last = this.#last.then(async () => {
      const pauseMs = await this.#store(copy.value.parts);
      link?.resume();
      if (pauseMs === undefined) link?.close("failed to write the log copy");
      else link?.send(encode({ pauseMs }));
    });
  }

  closed(): void {
    this.#link = undefined;
  }
}
