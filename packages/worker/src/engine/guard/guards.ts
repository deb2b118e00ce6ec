/** The watchdog of a real node: one guard process for each singleton (guard-main.ts). */
import { spawn } from "node:child_process";
import { writeFileSync } from "node:fs";
import { constants, setPriority } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import type { TaskId } from "@skein/common/ids";
import type { Log } from "@skein/common/io/log";
import { readBootId } from "@skein/common/system/process/boot-id";
import { killProcess } from "@skein/common/system/process/kill";
import { readProcessStat } from "@skein/common/system/process/process-stat";
import { findTaskCgroup, killTaskQuickly } from "../process/quick-kill.ts";
import { isProcessAlive } from "../process/stat.ts";
import {
  readLeaseDeadline,
  readProcessIdentity,
  readUptimeMs,
  writeLeaseDeadline,
} from "./lease-file.ts";
import type { TaskWatchdog } from "./watchdog.ts";

export class GuardProcessWatchdog implements TaskWatchdog {
  readonly #root: string;
  readonly #program: URL;
  readonly #log: Log;
  readonly #memory: string | undefined;
  readonly #bootId = readBootId();
  readonly now = readUptimeMs;

  /** `root` holds the tasks' directories, and `memory` their leases. */
  constructor(root: string, program: URL, log: Log, memory?: string) {
    this.#memory = memory;
    this.#root = root;
    this.#program = program;
    this.#log = log;
  }

  deadline(taskId: TaskId): number | undefined {
    return readLeaseDeadline(join(this.#root, taskId));
  }

  set(taskId: TaskId, deadline: number): void {
    const directory = join(this.#root, taskId);
    try {
      if (readLeaseDeadline(directory) !== deadline)
        writeLeaseDeadline(directory, deadline, this.#memory);
      const guard = readProcessIdentity(directory, "guard.json");
      if (guard === undefined) this.#holdBack(directory);
      if (guard === undefined || !isProcessAlive(guard, this.#bootId))
        this.#start(directory, deadline);
      // Check the time last: this process may have been frozen at any line above.
      if (readUptimeMs() < deadline) return;
    } catch (error) {
      this.#log.write("error", "cannot guard a singleton", { task: taskId, error: String(error) });
    }
    // The engine notices the wrapper's end, and kills what this has missed.
    const wrapper = readProcessIdentity(directory, "task.json");
    if (wrapper !== undefined && isProcessAlive(wrapper, this.#bootId))
      killTaskQuickly(wrapper, this.#bootId, findTaskCgroup(taskId, wrapper));
  }

  /**
   * Stops the wrapper, which has yet to start the program. The guard continues it. Under overload,
   * a guard may take longer to start than the lease lasts.
   */
  #holdBack(directory: string): void {
    const wrapper = readProcessIdentity(directory, "task.json");
    if (wrapper !== undefined && isProcessAlive(wrapper, this.#bootId))
      killProcess(wrapper.pid, "SIGSTOP");
  }

  #start(directory: string, deadline: number): void {
    const args = [fileURLToPath(this.#program), directory, String(deadline)];
    const child = spawn(process.execPath, args, {
      cwd: "/",
      env: {},
      detached: true,
      stdio: "ignore",
    });
    child.on("error", () => undefined); // A failed spawn has no pid, which is handled below.
    child.unref();
    const { pid } = child;
    if (pid !== undefined) raiseGuardPriority(pid);
    const startTime = pid === undefined ? undefined : readProcessStat(pid)?.startTime;
    if (startTime === undefined) throw new Error("the guard process did not start");
    const identity = JSON.stringify({ pid, startTime, bootId: this.#bootId });
    writeFileSync(join(directory, "guard.json"), identity, { mode: 0o600 });
  }
}

/** Raises a guard's priority so that it runs even on an overloaded machine. */
export function raiseGuardPriority(pid: number): void {
  try {
    setPriority(pid, constants.priority.PRIORITY_HIGHEST);
    // Where the kernel groups processes by session, only the group's priority counts (sched(7)).
    writeFileSync(`/proc/${pid}/autogroup`, String(constants.priority.PRIORITY_HIGHEST));
  } catch {
    // An ordinary user may not raise priorities, and not every kernel has autogroups.
  }
}
