/**
 * Copies the newest output of this node's tasks to every manager, so that it can be read when the
 * node is gone. Each round sends what was written since the previous one, or only the end if that
 * is too much. An ended task's last output is sent at once.
 *
 * Invariants:
 *   N1. Output counts as copied only after the manager has acknowledged writing it.
 *   N2. At most one round, of bounded size, is in flight to each manager. A slow manager only
 *       delays the next round.
 */
import { join } from "node:path";
import { setImmediate as nextTurn } from "node:timers/promises";
import type { TaskId } from "@skein/common/ids";
import type { Clock } from "@skein/common/io/clock";
import type { Metrics } from "@skein/common/io/metrics";
import type { Network } from "@skein/common/io/network";
import type { LogPart } from "@skein/common/wire/log-copy-messages";
import {
  LOG_COPY_CALM_LOOK_MS,
  LOG_COPY_LOOK_MS,
  LOG_COPY_ROUND_BYTES,
  LOG_COPY_STREAM_BYTES_MIN,
  LOG_COPY_STREAMS_MAX,
} from "../limits.ts";
import type { StreamName } from "../log-files.ts";
import { STREAMS } from "../log-files.ts";
import { ManagerCopy } from "./manager-copy.ts";
import { readPart, sizeOf } from "./read-part.ts";
import type { RepeatedLook } from "./repeated-look.ts";
import { repeatLook } from "./repeated-look.ts";

export interface HandedTask {
  readonly taskId: TaskId;
  readonly isOver: boolean;
  /** Bytes kept of each stream. If absent, only the round's limit applies. */
  readonly keepBytes?: number;
}

export interface LogHandoverOptions {
  /** The absolute path that holds the tasks' directories. */
  readonly directory: string;
  readonly tasks: () => readonly HandedTask[];
  /** The size that the tailer last saw, if it follows the stream. This saves a system call. */
  readonly knownSize: (task: TaskId, stream: StreamName) => number | undefined;
  /** Addresses: "127.0.1.1:2377". */
  readonly managers: () => readonly string[];
  readonly network: Pick<Network, "dial">;
  readonly clock: Pick<Clock, "now">;
  readonly metrics: Pick<Metrics, "count">;
}

/** File sizes are read synchronously, which is cheaper, so yield after this many tasks. */
const TASKS_IN_ONE_GO = 128;

/** One output stream of a task, with its current size. */
export interface Output extends HandedTask {
  readonly stream: StreamName;
  readonly size: number;
}

export class LogHandover {
  readonly #options: LogHandoverOptions;
  readonly #copies = new Map<string, ManagerCopy>();
  #looks: RepeatedLook | undefined;
  /** True if the last check found no task, and none has changed since. */
  #isCalm = false;

  constructor(options: LogHandoverOptions) {
    this.#options = options;
  }

  /** Calls `look` periodically until `close`. */
  start(): void {
    this.#looks = repeatLook(
      () => (this.#isCalm ? LOG_COPY_CALM_LOOK_MS : LOG_COPY_LOOK_MS),
      () => this.look(),
    );
  }

  /** Call when a task may have changed. */
  changed(): void {
    if (!this.#isCalm) return;
    this.#isCalm = false;
    this.#looks?.replan();
  }

  close(): void {
    this.#looks?.close();
    for (const copy of this.#copies.values()) copy.close();
  }

  /** Starts a round to each manager that is due. Resolves when the rounds have been sent. */
  async look(): Promise<void> {
    const tasks = this.#options.tasks();
    this.#isCalm = tasks.length === 0;
    const due = this.#managers().filter((copy) => copy.isDue(tasks));
    if (due.length === 0) return;
    const open = tasks.filter((task) => !due.every((copy) => copy.isComplete(task)));
    const outputs: Output[] = [];
    for (const [at, task] of open.entries()) {
      if (at % TASKS_IN_ONE_GO === TASKS_IN_ONE_GO - 1) await nextTurn();
      for (const stream of STREAMS) {
        const known = task.isOver ? undefined : this.#options.knownSize(task.taskId, stream);
        const size = known ?? sizeOf(this.#pathOf(task.taskId, stream));
        outputs.push({ ...task, stream, size });
      }
    }
    for (const copy of due) {
      copy.forgetBut(tasks);
      await this.#hand(copy, outputs);
    }
  }

  #managers(): readonly ManagerCopy[] {
    const { network, clock, metrics } = this.#options;
    const addresses = new Set(this.#options.managers());
    for (const [address, copy] of this.#copies) {
      if (addresses.has(address)) continue;
      copy.close();
      this.#copies.delete(address);
    }
    return [...addresses].map((address) => {
      const copy =
        this.#copies.get(address) ?? new ManagerCopy({ address, network, clock, metrics });
      this.#copies.set(address, copy);
      return copy;
    });
  }

  async #hand(copy: ManagerCopy, outputs: readonly Output[]): Promise<void> {
    const news = outputs.filter((output) => copy.lacks(output)).slice(0, LOG_COPY_STREAMS_MAX);
    const share = Math.floor(LOG_COPY_ROUND_BYTES / Math.max(1, news.length));
    const parts: LogPart[] = [];
    for (const { taskId, stream, size, isOver, keepBytes = share } of news) {
      const bytesMax = Math.max(LOG_COPY_STREAM_BYTES_MIN, Math.min(share, keepBytes));
      const wish = { taskId, stream, size, isOver, bytesMax, from: copy.handed(taskId, stream) };
      const part = await readPart(this.#pathOf(taskId, stream), wish);
      if (part !== undefined) parts.push(part);
    }
    copy.send(parts);
  }

  #pathOf(taskId: TaskId, stream: StreamName): string {
    return join(this.#options.directory, taskId, stream);
  }
}
