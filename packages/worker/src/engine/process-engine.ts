/**
 * The engine of plain processes. Each task is a wrapper shell with a process group of its own; the
 * engine starts it, watches it, stops the whole tree, and after a restart of the agent adopts what
 * still runs (docs/internals/node.md).
 *
 * Invariants:
 *   E1. `exited` comes exactly once for each task that started or was adopted running, and only
 *       when nothing of its tree is left. After a stop, all its processes get the grace period.
 *   E2. No command begins before its process is on record; what is on record can be found again.
 *   E3. No signal is sent on a pid alone (process-tree.ts).
 *   E4. Dropping the engine (agent's death, `close`) does nothing to any task.
 *   E5. A task with an image has started only when its container exists. If its wrapper ends before
 *       that, it is `rejected` with the reason, or `exited` if it was asked to stop.
 */

import { assert, must } from "@skein/common/assert";
import type { TaskId } from "@skein/common/ids";
import type { Clock, Timer } from "@skein/common/io/clock";
import type { Log } from "@skein/common/io/log";
import { noMetrics } from "@skein/common/io/metrics";
import type { SignalName } from "@skein/common/model/signals";
import { fail, ok, type Result } from "@skein/common/result";
import { sweepShelters } from "@skein/common/system/bundle/task-copy";
import { resumeRemovals } from "@skein/common/system/fs/remove-tree";
import { readBootId } from "@skein/common/system/process/boot-id";
import type { ScannedProcess } from "@skein/common/system/process/task-marks";
import { StallReporter } from "../watchdog/stall-reports.ts";
import { findBundleCopy } from "./bundle-copy.ts";
import { buildCheckEvent } from "./check-event.ts";
import { isContainerTask } from "./container/container.ts";
import { CONTAINER_NOT_RUNNING } from "./container/container-command.ts";
import { hasContainerStarted, readStartError } from "./container/container-start.ts";
import { logKillReason, watchEntrypoint } from "./container/entrypoint-watch.ts";
import { hasIgnoredSignal, STOP_SIGNAL_CHECK_MS } from "./container/ignored-signal.ts";
import type {
  AdoptedTask,
  EngineEvent,
  HealthCheckResult,
  HealthCheckSpec,
  RunSpec,
  TaskEngine,
} from "./engine.ts";
import type { EngineTask, RunningEngineTask, StartingEngineTask } from "./engine-task.ts";
import {
  buildProcessRecord,
  buildSpawnRequest,
  createRunningTask,
  isAdoptedTask,
  toProcessInfo,
  toVolumeUser,
} from "./engine-task.ts";
import { defaultOomScore } from "./limits/priority.ts";
import { withFullDiskCause } from "./node-failure.ts";
import { createTaskDirectory, type PrepareTaskDeps, prepareTask } from "./prepare.ts";
import { TaskPrepareQueue } from "./prepare-queue.ts";
import type { PreparedTask } from "./prepared-task.ts";
import { buildContainerNsenter } from "./process/launch.ts";
import type { NsenterCommand } from "./process/launch-spec.ts";
import { type Rejection, toShownRejection } from "./process/missing.ts";
import { ProcessTrees, type TaskProcessTree } from "./process/process-tree.ts";
import { describeSystemError } from "./process/resolve.ts";
import { type SpawnedProcess, SpawnerClient } from "./process/spawner.ts";
import { hasProcessEnded } from "./process/stat.ts";
import { type ProcessRecord, TaskFiles } from "./task-files.ts";

/** How often the engine checks that an adopted process, which is not its child, still runs. */
const ADOPTED_POLL_MS = 100;
/** Pauses between checks that a container exists. They grow, as filling a volume can take long. */
const CREATION_POLL_MS_MIN = 2;
const CREATION_POLL_MS_MAX = 50;
/** The exit code of a task that left no status, which means that its wrapper was killed. */
const KILLED = 137;

export interface ProcessEngineOptions extends Omit<PrepareTaskDeps, "files"> {
  /** Absolute: the tasks' directories live here. */
  readonly directory: string;
  readonly clock: Clock;
  /** The program of `spawner-main.ts`. */
  readonly spawner: URL;
  /** Without it, a stalled spawner is only logged. */
  readonly stalls?: StallReporter;
  /** How many tasks may be prepared, and started, at a time. It follows the node's CPU quota. */
  readonly startsMax: () => number;
}

export function createProcessEngine(options: ProcessEngineOptions): ProcessEngine {
  return new ProcessEngine(options);
}

export class ProcessEngine implements TaskEngine {
  readonly #deps: PrepareTaskDeps;
  readonly #access: PrepareTaskDeps["volumes"]["access"];
  readonly #clock: Clock;
  readonly #log: Log;
  readonly #bootId = readBootId();
  readonly #trees: ProcessTrees;
  readonly #processes = new Map<TaskId, EngineTask>();
  readonly #spawner: SpawnerClient;
  readonly #preparations: TaskPrepareQueue;
  readonly #startsMax: () => number;
  #listener: ((event: EngineEvent) => void) | undefined;
  #poll: Timer | undefined;
  #closed = false;
  /** True if `.boot` names this boot. If not, a crash may have lost some task files. */
  #isBootRecorded = false;

  constructor(options: ProcessEngineOptions) {
    this.#deps = { ...options, files: new TaskFiles(options.directory) };
    this.#access = options.volumes.access;
    this.#clock = options.clock;
    this.#log = options.log;
    this.#trees = new ProcessTrees(this.#bootId, options.clock);
    this.#preparations = new TaskPrepareQueue(options.clock, options.startsMax);
    this.#startsMax = options.startsMax;
    this.#spawner = new SpawnerClient(
      options.spawner,
      {
        settled: (taskId) => this.#settled(taskId),
        ended: (taskId) => this.#ended(taskId),
        lost: () => this.#spawnerLost(),
      },
      options.stalls ?? new StallReporter({ ...options, metrics: noMetrics }),
    );
  }

  onEvent(listener: (event: EngineEvent) => void): void {
    assert(this.#listener === undefined, "the engine has a listener already");
    this.#listener = listener;
  }

  /** Tasks in `retained` keep their files even if they never ran. */
  adopt(done: (found: readonly AdoptedTask[]) => void, retained?: ReadonlySet<TaskId>): void {
    this.#background("adopt", undefined, async () => {
      await this.#deps.files.createRoot();
      void resumeRemovals(this.#deps.files.root, this.#log);
      await sweepShelters(this.#deps.files.root);
      const tasks = await this.#deps.files.list();
      this.#isBootRecorded = (await this.#deps.files.readBoot()) === this.#bootId;
      const found = await Promise.all(tasks.map((taskId) => this.#adoptOne(taskId, retained)));
      this.#deps.cgroups.sweep();
      const tasksFound = found.filter((task) => task !== undefined);
      const running = tasksFound.filter(({ state }) => state === "running");
      this.#deps.secrets.sweep(new Set<string>(running.map(({ taskId }) => taskId)));
      // The node's other engine shares the volumes, so only this engine's own tasks are released.
      for (const taskId of tasks)
        if (!this.#processes.has(taskId)) void this.#releaseVolumes(taskId);
      done(tasksFound);
      for (const process of this.#processes.values()) {
        if (process.kind === "running") this.#pollCreation(process, this.#clock.now());
      }
    });
  }

  prepare(spec: RunSpec): void {
    const { taskId } = spec;
    this.#preparations.add(taskId, (dropped) =>
      this.#attempt("prepare", taskId, async () => {
        this.#recordBoot();
        // The agent may have rejected an earlier run after it was prepared.
        const earlier = this.#processes.get(taskId);
        if (earlier?.kind === "prepared") earlier.namespaces?.close();
        this.#processes.delete(taskId);
        const warnings: string[] = [];
        const prepared = await this.#access.use(toVolumeUser(spec), async () => {
          const createDirectory = () => createTaskDirectory(this.#deps, spec);
          const resolved = await this.#deps.resolveMounts?.(spec, createDirectory);
          warnings.push(...(resolved?.warnings ?? []));
          return prepareTask(this.#deps, resolved?.spec ?? spec);
        });
        if (prepared.ok) this.#processes.set(taskId, prepared.value);
        if (dropped.aborted) return;
        for (const message of warnings) this.#emit({ kind: "warning", taskId, message });
        if (prepared.ok) this.#emit({ kind: "prepared", taskId, startsMax: this.#startsMax() });
        else this.#reject(taskId, prepared.error, spec.argv[0]);
      }),
    );
  }

  start(taskId: TaskId): void {
    const prepared = this.#processes.get(taskId);
    assert(prepared?.kind === "prepared", `task ${taskId} is started without being prepared`);
    const starting: StartingEngineTask = { kind: "starting", stopped: false };
    this.#processes.set(taskId, starting);
    const spawn = async (): Promise<Result<void, string>> => {
      const spawned = await this.#spawner.spawn(buildSpawnRequest(this.#deps, prepared));
      if (spawned.ok) return ok(await this.#record(prepared, spawned.value, starting));
      return fail(`exec: "${prepared.spec.argv[0]}": ${spawned.error}`);
    };
    this.#background("start", taskId, async () => {
      const started = await this.#access.use(toVolumeUser(prepared.spec), spawn);
      prepared.namespaces?.close();
      if (!started.ok) this.#reject(taskId, started.error, prepared.spec.argv[0]);
    });
  }

  check(spec: HealthCheckSpec): void {
    this.#background("check", spec.taskId, async () => {
      const ran = await this.#access
        .runCheck(spec.taskId, () => this.#runCheck(spec))
        .catch((error) => fail(describeSystemError(error)));
      this.#emit(buildCheckEvent(spec.taskId, ran, this.#deps, this.#clock));
    });
  }

  async #runCheck(spec: HealthCheckSpec): Promise<Result<HealthCheckResult, string>> {
    const directory = findBundleCopy(this.directory(spec.taskId));
    const isInside = isContainerTask(this.directory(spec.taskId));
    const nsenter = this.nsenter(spec.taskId);
    // A container's check may come from its image, so it must never run outside the container.
    if (isInside && nsenter === undefined) return fail(CONTAINER_NOT_RUNNING);
    const { env, ...settings } = this.execSettings(spec.taskId, spec.isLimited === true);
    const check = { ...spec, ...settings, ...(directory && { directory }) };
    return this.#spawner.check({ ...check, env: { ...spec.env, ...env } }, nsenter);
  }

  stop(taskId: TaskId, graceMs?: number): void {
    const process = this.#processes.get(taskId);
    if (process === undefined || process.kind === "prepared" || process.stopped) return;
    process.stopped = true;
    this.#access.interrupt(taskId);
    if (process.kind === "running" && !process.ending) this.#stopRunning(process, graceMs);
  }

  /**
   * Sends a signal as `docker kill` does. Returns false if the task is not running. After the
   * signal of a restart, `exited` reports a stop, whatever the exit code.
   */
  async signal(taskId: TaskId, signal: SignalName, isRestart = false): Promise<boolean> {
    const running = this.#processes.get(taskId);
    if (running?.kind !== "running") return false;
    if (isRestart) running.isRestarted = true;
    if (signal === "SIGKILL" || signal === running.stopSignal) this.#access.interrupt(taskId);
    const signalled = await this.#trees.signalCommand(running.tree, signal);
    // As in Docker, a paused task is resumed so that it can handle its stop signal.
    if (running.paused && signal === running.stopSignal) await this.#resume(running);
    return signalled > 0;
  }

  /**
   * Pauses or resumes the task's processes, for `docker pause` and `unpause`. Returns false if the
   * task is not running or one of its processes cannot be stopped.
   */
  async pause(taskId: TaskId, isPaused: boolean): Promise<boolean> {
    // A frozen process takes no signal, so this waits for the end of a snapshot's pause.
    const work = async () => ok(await this.#pause(taskId, isPaused));
    const done = await this.#access.useTask(taskId, "docker pause", work);
    return done.ok && done.value;
  }

  async #pause(taskId: TaskId, isPaused: boolean): Promise<boolean> {
    const running = this.#processes.get(taskId);
    if (running?.kind !== "running" || running.ending || running.stopped) return false;
    if (!isPaused) return this.#resume(running);
    this.#deps.files.writePaused(taskId, running.tree.identity.pid);
    running.paused = true;
    if (!(await this.#trees.freeze(running.tree))) {
      await this.#resume(running);
      return false;
    }
    this.#emit({ kind: "paused", taskId, isPaused: true });
    return true;
  }

  /** Every task that has processes. */
  listTrees(): readonly TaskProcessTree[] {
    return [...this.#processes.values()].flatMap((one) => (one.kind === "running" ? one.tree : []));
  }

  /** The living processes of a task, without the wrapper. */
  async members(taskId: TaskId): Promise<readonly ScannedProcess[]> {
    const running = this.#processes.get(taskId);
    if (running?.kind !== "running") return [];
    const members = await this.#trees.members(running.tree);
    return members.filter((member) => member.pid !== running.tree.identity.pid);
  }

  /** How to enter a running task's namespaces. Undefined if it has none of its own. */
  nsenter(taskId: TaskId): NsenterCommand | undefined {
    const running = this.#processes.get(taskId);
    if (running?.kind !== "running") return undefined;
    const { identity, container } = running.tree;
    if (container === undefined) return this.#deps.namespaces.nsenterFor(identity.pid);
    const nsenter = buildContainerNsenter(container);
    const { containerUser } = running.record;
    const { secrets } = this.#deps;
    const secretEnv = secrets.findSecretEnv(taskId);
    return nsenter && { ...nsenter, containerUser, secretRoot: secrets.root, secretEnv };
  }

  /**
   * What an exec or a health check shares with its task. With a plain process it shares cgroups
   * only for a limit or a pause: entering them takes time, and lowers its share of a busy CPU.
   */
  execSettings(taskId: TaskId, isLimited: boolean) {
    const running = this.#processes.get(taskId);
    const { oomScoreAdj = defaultOomScore(), container } =
      running?.kind === "running" ? running.record : {};
    const enters = container || isLimited || this.#access.hasBeenPaused(taskId);
    const cgroups = enters ? this.#deps.cgroups.listGroups(taskId) : [];
    const secrets = container ? {} : this.#deps.secrets.findEnv(taskId);
    return { oomScoreAdj, cgroups, env: { ...this.#deps.files.readDotenv(taskId), ...secrets } };
  }

  /** The absolute path of the directory with the task's output and record. */
  directory(taskId: TaskId): string {
    return this.#deps.files.directory(taskId);
  }

  remove(taskId: TaskId): void {
    // A preparation in progress still writes the task's files.
    const preparing = this.#preparations.drop(taskId);
    if (preparing !== undefined) return void preparing.then(() => this.remove(taskId));
    const process = this.#processes.get(taskId);
    const busy = process?.kind === "starting" || process?.kind === "running";
    assert(!busy, `task ${taskId} is removed while it runs`);
    if (process?.kind === "prepared") process.namespaces?.close();
    this.#processes.delete(taskId);
    this.#deps.cgroups.remove(taskId);
    this.#deps.secrets.remove(taskId);
    void this.#releaseVolumes(taskId);
    this.#background("remove", taskId, () => this.#removeFiles(taskId));
  }

  async #removeFiles(taskId: TaskId): Promise<void> {
    const isRetired = await this.#deps.anonymousCopies?.retire(this.directory(taskId));
    await this.#deps.files.remove(taskId, isRetired === false);
  }

  /** Releases all resources without touching any task (E4), for tests and planned restarts. */
  close(): void {
    this.#closed = true;
    this.#poll?.cancel();
    this.#preparations.close();
    for (const process of this.#processes.values()) {
      if (process.kind === "running") process.graceTimer?.cancel();
    }
    this.#spawner.close();
  }

  /** Records the process, then lets the command start (E2). */
  async #record(
    { spec, isStuckAsRoot }: PreparedTask,
    spawned: SpawnedProcess,
    starting: StartingEngineTask,
  ): Promise<void> {
    const { taskId } = spec;
    const { pid } = spawned;
    const record = buildProcessRecord(
      spec,
      { ...spawned, bootId: this.#bootId },
      this.directory(taskId),
    );
    const abort = (what: string, error: unknown): void => {
      this.#spawner.release(taskId, false);
      this.#reject(taskId, `cannot ${what} the process: ${describeSystemError(error)}`);
    };
    try {
      this.#deps.files.writeRecord(taskId, record);
    } catch (error) {
      return abort("record", error);
    }
    try {
      await this.#deps.cgroups.enter(spec, pid);
    } catch (error) {
      return abort("limit", error);
    }
    if (this.#closed) return;
    const running = this.#watch(taskId, record, false);
    running.stopped = starting.stopped;
    running.isStuckAsRoot = isStuckAsRoot;
    if (running.hasStarted) this.#emit({ kind: "started", taskId, ...toProcessInfo(record) });
    else this.#emit({ kind: "spawned", taskId });
    this.#spawner.release(taskId, !starting.stopped);
    // The wrapper may have been killed while it waited for its record.
    if (hasProcessEnded(record, this.#bootId)) this.#end(running);
    this.#pollCreation(running, this.#clock.now());
  }

  #pollCreation(running: RunningEngineTask, since: number): void {
    if (this.#closed || running.ending || this.#maybeStarted(running)) return;
    const pauseMs = Math.floor((this.#clock.now() - since) / 20) + CREATION_POLL_MS_MIN;
    this.#clock.after(Math.min(pauseMs, CREATION_POLL_MS_MAX), () =>
      this.#pollCreation(running, since),
    );
  }

  /** Returns whether the program has started, and reports it the first time (E5). */
  #maybeStarted(running: RunningEngineTask): boolean {
    const {
      record,
      tree: { taskId },
    } = running;
    if (running.hasStarted) return true;
    if (!hasContainerStarted(this.directory(taskId), record)) return false;
    running.hasStarted = true;
    if (running.stopped && !running.ending) this.#sendStopSignal(running);
    this.#emit({ kind: "started", taskId, ...toProcessInfo(record) });
    if (running.isStuckAsRoot === true) this.#watchEntrypoint(running);
    return true;
  }

  #watchEntrypoint(running: RunningEngineTask): void {
    const { tree } = running;
    watchEntrypoint({
      directory: this.directory(tree.taskId),
      clock: this.#clock,
      isOver: () => this.#closed || running.ending || running.stopped,
      looping: (reason) => {
        running.killReason = reason;
        this.#background("kill", tree.taskId, () => this.#trees.signalCommand(tree, "SIGKILL"));
      },
    });
  }

  #settled(taskId: TaskId): void {
    if (this.#processes.get(taskId)?.kind === "running") this.#emit({ kind: "settled", taskId });
  }

  #ended(taskId: TaskId): void {
    const running = this.#processes.get(taskId);
    if (running?.kind === "running") this.#end(running);
  }

  /** The spawner died. Its tasks are now polled like adopted ones. */
  #spawnerLost(): void {
    if (this.#closed) return;
    this.#log.write("warn", "spawner exited; it restarts with the next task");
    for (const [taskId, process] of this.#processes) {
      if (process.kind !== "running") continue;
      process.adopted = true;
      this.#settled(taskId);
    }
    this.#pollAdopted();
  }

  #watch(taskId: TaskId, record: ProcessRecord, adopted: boolean): RunningEngineTask {
    const running = createRunningTask(taskId, record, {
      directory: this.directory(taskId),
      adopted,
    });
    this.#processes.set(taskId, running);
    return running;
  }

  async #adoptOne(
    taskId: TaskId,
    retained?: ReadonlySet<TaskId>,
  ): Promise<AdoptedTask | undefined> {
    const record = await this.#deps.files.readRecord(taskId);
    if (record === undefined) {
      // The task may have started before the machine crashed.
      if (!this.#isBootRecorded) return { taskId, state: "exited", exitCode: KILLED, isLost: true };
      // Nothing ever ran here (E2): the agent prepares it again if it is still wanted.
      if (retained?.has(taskId) === true) return undefined;
      // The previous engine may still be removing it. No leftover may keep the node from starting.
      await this.#attempt("remove", taskId, () => this.#removeFiles(taskId));
      return undefined;
    }
    const { pid, startTime, bootId } = record;
    const tree: TaskProcessTree = { taskId, identity: { pid, startTime, bootId }, watched: false };
    if (!hasProcessEnded(record, this.#bootId)) {
      const running = this.#watch(taskId, record, true);
      running.paused = await this.#deps.files.isPaused(taskId, pid);
      this.#pollAdopted();
      if (!running.hasStarted) return { taskId, state: "running", isStarting: true };
      return {
        taskId,
        state: "running",
        ...toProcessInfo(record),
        ...(running.paused && { paused: true }),
      };
    }
    await this.#destroy(tree);
    const exitCode = await this.#deps.files.readStatus(taskId);
    const end = { exitCode: exitCode ?? KILLED, ...this.#deps.cgroups.readExitCause(taskId) };
    const isLost = !exitCode && bootId !== this.#bootId;
    const directory = this.directory(taskId);
    // A machine crash may have lost the file that proves the start.
    const hasStarted = bootId !== this.#bootId || hasContainerStarted(directory, record);
    const failure = hasStarted ? {} : readStartError(directory, record, end);
    return { taskId, state: "exited", ...end, ...failure, ...(isLost && { isLost }) };
  }

  /** Records this boot's id before a task directory is made. Older tasks are adopted by then. */
  #recordBoot(): void {
    if (this.#isBootRecorded) return;
    this.#deps.files.writeBoot(this.#bootId);
    this.#isBootRecorded = true;
  }

  #pollAdopted(): void {
    if (this.#poll !== undefined || this.#closed) return;
    this.#poll = this.#clock.after(ADOPTED_POLL_MS, () => {
      this.#poll = undefined;
      const adopted = [...this.#processes.values()].filter(isAdoptedTask);
      for (const running of adopted)
        if (hasProcessEnded(running.record, this.#bootId)) this.#end(running);
      if (adopted.length > 0) this.#pollAdopted();
    });
  }

  #stopRunning(running: RunningEngineTask, graceMs = running.record.stopGraceMs): void {
    const { taskId } = running.tree;
    running.graceTimer = this.#clock.after(graceMs, () => {
      running.graceTimer = undefined;
      this.#log.write("info", "task did not stop in time", { task: taskId });
      this.#background("kill", taskId, () => this.#destroy(running.tree));
    });
    // Until then the signal would reach the script that sets the container up, and fills volumes.
    if (running.hasStarted) this.#sendStopSignal(running);
  }

  #sendStopSignal(running: RunningEngineTask): void {
    const { taskId, container } = running.tree;
    this.#background("stop", taskId, async () => {
      await this.#trees.signal(running.tree, running.stopSignal);
      if (running.paused) await this.#resume(running);
      if (container === undefined) return;
      this.#clock.after(STOP_SIGNAL_CHECK_MS, () => {
        if (running.ending || this.#closed) return;
        if (hasIgnoredSignal(container, running.stopSignal))
          this.#emit({ kind: "ignored-stop", taskId });
      });
    });
  }

  async #resume(running: RunningEngineTask): Promise<boolean> {
    const { taskId } = running.tree;
    await this.#trees.thaw(running.tree);
    running.paused = false;
    this.#deps.files.writePaused(taskId, undefined);
    if (!running.ending) this.#emit({ kind: "paused", taskId, isPaused: false });
    return true;
  }

  /** The wrapper has exited, so the task has ended. Kills the rest of its tree (E1). */
  #end(running: RunningEngineTask): void {
    if (running.ending || this.#closed) return;
    running.ending = true;
    const { taskId } = running.tree;
    const hasFailed = !this.#maybeStarted(running) && !running.stopped;
    this.#background("end", taskId, async () => {
      const exitCode = (await this.#deps.files.readStatus(taskId)) ?? KILLED;
      const isGone = await this.#trees.ended(running.tree, () => running.graceTimer === undefined);
      running.graceTimer?.cancel();
      if (isGone) this.#access.interrupt(taskId);
      else await this.#destroy(running.tree);
      // Before the report, so that a worker that is shutting down leaves no mount behind.
      await this.#releaseVolumes(taskId);
      this.#processes.delete(taskId);
      this.#deps.secrets.remove(taskId);
      const end = { exitCode, ...this.#deps.cgroups.readExitCause(taskId) };
      const failure = hasFailed && readStartError(this.directory(taskId), running.record, end);
      const stopped = running.stopped || running.isRestarted === true;
      const { killReason, record } = running;
      if (killReason) logKillReason(this.directory(taskId), record.terminal, killReason);
      if (failure) this.#emit({ kind: "rejected", taskId, ...end, ...failure });
      else
        this.#emit({ kind: "exited", taskId, stopped, ...end, ...(killReason && { killReason }) });
    });
  }

  async #destroy(tree: TaskProcessTree): Promise<void> {
    this.#access.interrupt(tree.taskId);
    if (await this.#trees.destroy(tree)) return;
    this.#log.write("error", "processes survive SIGKILL", { task: tree.taskId });
  }

  #releaseVolumes(taskId: TaskId): Promise<void> {
    return this.#attempt("unmount the volumes of", taskId, () =>
      this.#deps.volumes.release(taskId),
    );
  }

  #reject(taskId: TaskId, cause: string | Rejection, program = ""): void {
    this.#processes.delete(taskId);
    void this.#releaseVolumes(taskId);
    this.#emit({ kind: "rejected", taskId, ...toShownRejection(cause, program) });
  }

  #emit(event: EngineEvent): void {
    if (this.#closed) return;
    const listener = must(this.#listener, "the engine's listener");
    if (event.kind !== "rejected") return listener(event);
    listener(withFullDiskCause(this.#deps.files.root, event));
  }

  #background(what: string, taskId: TaskId | undefined, work: () => Promise<unknown>): void {
    void this.#attempt(what, taskId, work);
  }

  /** Logs a system failure (no space, no memory). In prepare or start it also rejects the task. */
  async #attempt(what: string, taskId: TaskId | undefined, work: () => Promise<unknown>) {
    await work().catch((error: unknown) => {
      this.#log.write("error", `cannot ${what} a task`, { task: taskId, error: String(error) });
      if (taskId === undefined || (what !== "prepare" && what !== "start")) return;
      this.#reject(taskId, `cannot ${what}: ${describeSystemError(error)}`);
    });
  }
}
