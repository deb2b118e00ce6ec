/**
 * A client starts standalone containers on this node with `docker run`. Clients see and
 * use them like the tasks' containers, but the cluster does not know them and never moves them.
 *
 * They run on an engine, as tasks do, so they outlive the agent. Their stdin pipe does not.
 *
 * Invariants:
 *   S1. A container's record is written before it starts. If a record says running but there is no
 *       process, the container has ended.
 *   S2. `--rm` removes a container only after its last reader has all of its output.
 *   S3. A container whose record is unreadable keeps its process, files, layers and volumes.
 */

import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { apiError, badRequest, type Checked } from "@skein/common/api/api-error";
import { noSuchContainer } from "@skein/common/api/find-container";
import { must } from "@skein/common/assert";
import { errorMessage } from "@skein/common/error-message";
import { taskId as asTaskId, type TaskId } from "@skein/common/ids";
import { getLogRetentionBytes } from "@skein/common/model/log-options";
import { formatMachineFault, type MachineFault } from "@skein/common/model/machine-fault";
import { SHUTDOWN_TIMEOUT_MS } from "@skein/common/model/node-shutdown";
import { ok } from "@skein/common/result";
import { systemRandom } from "@skein/common/system/system-random";
import { TaskStartLimiter } from "../agent/start-limiter.ts";
import type { AdoptedTask, EngineEvent } from "../engine/engine.ts";
import type { TaskProcessTree } from "../engine/process/process-tree.ts";
import type { ProcessEngine } from "../engine/process-engine.ts";
import { ALL_IMAGES } from "../images/image-layers.ts";
import { STANDALONE_CONTAINERS_MAX } from "../limits.ts";
import { TASKS_DIRECTORY } from "../logs/log-files.ts";
import { LogTrimmer, type LogTrimmerTask } from "../logs/shell/log-trimmer.ts";
import { StandaloneContainer, type StandaloneContainerDeps } from "./container.ts";
import { StandaloneOutput } from "./output.ts";
import type { OverlayAttachments } from "./overlays.ts";
import { describeUnreadableContainers } from "./record-file.ts";
import { shouldRestart } from "./restart-policy.ts";
import { applyContainerLimits, type StandaloneOptions } from "./run.ts";
import type { ContainerRecord, NewContainerRecord } from "./store.ts";
import { ContainerStore, defaultContainerName, validateContainerRecord } from "./store.ts";

/** Longest wait for standalone containers to stop with their node, if the machine stays on. */
const STANDALONE_STOP_TIMEOUT_MS = 15_000;
/**
 * Wait for killed standalone containers to exit. One that is stuck in the kernel is left behind.
 */
const STANDALONE_KILL_TIMEOUT_MS = 1000;

export class StandaloneRuntime {
  readonly engine: Pick<
    ProcessEngine,
    "signal" | "pause" | "members" | "directory" | "nsenter" | "execSettings"
  >;
  readonly cgroups: Pick<
    StandaloneOptions["cgroups"],
    | "cpuDirectory"
    | "checkResources"
    | "hasSwappiness"
    | "findFreezer"
    | "findFolder"
    | "limitProcesses"
    | "onMemoryKill"
  >;
  readonly networks: StandaloneOptions["networks"];
  /** Undefined if the machine is in no cluster. */
  readonly overlays: Pick<OverlayAttachments, "find"> | undefined;
  /** Builds use the inner network of these containers. */
  readonly openBuildNetwork: StandaloneOptions["openBuildNetwork"];
  readonly confine: StandaloneOptions["wiring"]["confine"];
  readonly output: Pick<StandaloneOutput, "hold" | "readLogs">;
  readonly #deps: StandaloneContainerDeps;
  readonly #records: ContainerStore;
  readonly #logTrimmer: LogTrimmer;
  readonly #containers = new Map<TaskId, StandaloneContainer>();
  readonly #watchers = new Set<(taskId: TaskId) => void>();
  /** The engine reports the real limit with each prepared container. */
  readonly #starts = new TaskStartLimiter(1);
  #unreadable: readonly TaskId[] = [];
  /** Running containers without a readable record. Only a shutdown stops them. */
  readonly #orphans = new Set<TaskId>();
  #isClosed = false;

  constructor(options: StandaloneOptions) {
    this.#records = new ContainerStore(options);
    this.#deps = {
      ...options,
      output: new StandaloneOutput(options, (taskId) => this.#removeIfDone(taskId)),
      records: () => this.records(),
      write: (record) => this.#records.update(record),
      changed: (taskId) => this.#changed(taskId),
    };
    this.#logTrimmer = new LogTrimmer({
      ...options,
      directory: join(options.directory, TASKS_DIRECTORY),
      tasks: () => this.#running().flatMap(({ record }) => logRetention(record)),
      knownSize: () => undefined,
    });
    this.engine = options.engine;
    this.cgroups = options.cgroups;
    this.networks = options.networks;
    this.overlays = options.wiring.overlays;
    this.openBuildNetwork = options.openBuildNetwork;
    this.confine = (message) => options.wiring.confine(message);
    this.output = this.#deps.output;
    // Keeps the images unpacked even after `close`: containers keep running across `swarm init`.
    options.images.hold(() => {
      const { records, unreadable } = this.#isClosed
        ? this.#records.list()
        : { records: this.records(), unreadable: this.#unreadable };
      const digests = records.flatMap(({ image }) => image?.digest ?? []);
      return unreadable.length === 0 ? digests : [...digests, ALL_IMAGES]; // S3
    });
  }

  /** Restores the containers that the previous worker of this node left. */
  async open(): Promise<void> {
    const { engine, wiring, log } = this.#deps;
    const early: EngineEvent[] = [];
    let onEvent = (event: EngineEvent): void => void early.push(event);
    engine.onEvent((event) => onEvent(event));
    const { records, unreadable } = this.#records.list();
    this.#unreadable = unreadable;
    for (const fault of this.faults()) log.write("error", formatMachineFault(fault));
    const known = new Set([...records.map(({ taskId }) => taskId), ...unreadable]); // S3
    const tasks = await new Promise<readonly AdoptedTask[]>((resolve) =>
      engine.adopt(resolve, known),
    );
    const found = new Map(tasks.map((task) => [task.taskId, task]));
    const lost = await wiring.adopt(
      records.filter(({ taskId }) => found.get(taskId)?.state === "running"),
      (taskId) => this.#stopDisconnected(taskId),
    );
    for (const record of records) this.#add(record).restore(found.get(record.taskId));
    for (const { taskId, state } of tasks)
      if (state === "running" && !this.has(taskId)) this.#orphans.add(taskId);
    onEvent = (event) => this.#handle(event);
    for (const event of early) onEvent(event);
    this.#logTrimmer.start();
    for (const { taskId } of records) this.#announce(taskId);
    for (const taskId of lost) this.#stopDisconnected(taskId);
  }

  /** If true, `records` is incomplete, and any volume may be in use. */
  hasUnreadableRecords(): boolean {
    return this.#unreadable.length > 0;
  }

  /** The unreadable records of containers and networks, with the remedy. */
  faults(): readonly MachineFault[] {
    const { fault } = this.networks;
    return [...describeUnreadableContainers(this.#unreadable), ...(fault ? [fault] : [])];
  }

  /** The processes of all containers, also of those without a readable record. */
  listTrees(): readonly TaskProcessTree[] {
    return this.#deps.engine.listTrees();
  }

  has(taskId: TaskId): boolean {
    return this.#containers.has(taskId);
  }

  tasks(): readonly StandaloneContainer[] {
    return [...this.#containers.values()];
  }

  task(taskId: TaskId): StandaloneContainer | undefined {
    return this.#containers.get(taskId);
  }

  records(): readonly ContainerRecord[] {
    return this.tasks().map(({ record }) => record);
  }

  record(taskId: TaskId): ContainerRecord {
    return must(this.#containers.get(taskId), `container ${taskId}`).record;
  }

  /** Calls `listener` whenever a container may have changed. */
  watch(listener: (taskId: TaskId) => void): { cancel(): void } {
    this.#watchers.add(listener);
    return { cancel: () => this.#watchers.delete(listener) };
  }

  create(container: NewContainerRecord, wanted: string): Checked<TaskId> {
    if (this.#containers.size >= STANDALONE_CONTAINERS_MAX) {
      const reason = `this node has ${STANDALONE_CONTAINERS_MAX} already`;
      const message = `Cannot create the container: ${reason}`;
      return apiError(503, "limit-reached", `${message}\nRemove those that you no longer need.`);
    }
    const taskId = asTaskId(systemRandom().id());
    const at = this.#deps.clock.wall();
    const image = container.image?.name.replace(/(:[^/]*)?(@.*)?$/, "");
    const args = image === undefined ? container.task.process.args : [image];
    const name = wanted === "" ? defaultContainerName(args, taskId) : wanted.replace(/^\//, "");
    const status = { state: "ready", at, message: "created" } as const;
    const record = { schema: 1, taskId, name, createdAt: at, ...container, status } as const;
    const invalid = this.#validate(record);
    if (invalid !== undefined) return invalid;
    this.#records.write(record);
    this.#add(record).restore(undefined);
    this.#changed(taskId);
    return ok(taskId);
  }

  /** Starts or restarts the container. Resolves when it runs, or with the error. */
  async start(taskId: TaskId): Promise<Checked<void>> {
    return this.#containers.get(taskId)?.start() ?? noSuchContainer(taskId);
  }

  /** Changes the name, networks, limits or restart policy, also of a running container. */
  change(taskId: TaskId, change: Partial<ContainerRecord>): Promise<Checked<void>> {
    const { wiring } = this.#deps;
    return this.#exclusive(taskId, async (container) => {
      const { name, task, endpoints } = container.record;
      const next = { ...container.record, ...change };
      const invalid = this.#validate(next);
      if (invalid !== undefined) return invalid;
      // A new policy does not start a container that has ended.
      const isStopped = !container.isRunning && !shouldRestart(container.record);
      // Reserve the name and addresses before the first await.
      container.record = {
        ...container.record,
        name: next.name,
        ...(next.endpoints && { endpoints: next.endpoints }),
      };
      const isRewired = next.name !== name || next.endpoints !== endpoints;
      try {
        if (next.task !== task) await applyContainerLimits(this.#deps, next);
        if (isRewired && container.isRunning) await wiring.attach(next);
      } catch (error) {
        container.write({ name, ...(endpoints && { endpoints }) });
        if (isRewired && container.isRunning) await wiring.attach(container.record).catch(() => {});
        return badRequest(`Cannot change ${name}: ${errorMessage(error)}`);
      }
      container.write({ ...change, ...(isStopped && { stopped: true }) });
      const keepsAddresses = container.isRunning || (shouldRestart(container.record) && !isRewired);
      if (!keepsAddresses) await wiring.release(taskId);
      return ok(undefined);
    });
  }

  /** `withVolumes` also removes its anonymous volumes, unless another container uses them. */
  remove(taskId: TaskId, withVolumes: boolean): Promise<Checked<void>> {
    const { engine, output, volumes, wiring } = this.#deps;
    return this.#exclusive(taskId, async (container) => {
      const { name, anonymous = [], autoRemove } = container.record;
      if (container.isRunning)
        return apiError(409, "running", `Cannot remove ${name}: it is running\nStop it first.`);
      void container.retire();
      await wiring.release(taskId);
      this.#containers.delete(taskId);
      this.#records.remove(taskId);
      output.tailer.finish(taskId);
      engine.remove(taskId);
      const mounts = this.records().flatMap(({ task }) => task.process.mounts ?? []);
      const own = anonymous.filter((volume) => !mounts.some(({ source }) => source === volume));
      if ((withVolumes || autoRemove) && !this.hasUnreadableRecords())
        await Promise.allSettled(own.map((volume) => volumes.remove(volume)));
      this.#changed(taskId);
      return ok(undefined);
    });
  }

  /**
   * Stops all containers at a planned shutdown, and kills any left after
   * `STANDALONE_STOP_TIMEOUT_MS`. With `machineStops` they get their whole grace period, and their
   * restart policies start them at the next boot.
   */
  async stopAll(machineStops = false): Promise<void> {
    const { engine } = this.#deps;
    for (const container of this.tasks()) container.machineStops = machineStops;
    await this.#retireAll();
    for (const taskId of this.#runningIds()) engine.stop(taskId);
    await this.#waitForAllExits(machineStops ? SHUTDOWN_TIMEOUT_MS : STANDALONE_STOP_TIMEOUT_MS);
    await Promise.all(this.#runningIds().map((taskId) => engine.signal(taskId, "SIGKILL")));
    await this.#waitForAllExits(STANDALONE_KILL_TIMEOUT_MS);
  }

  /** Containers that run keep their networks, for the next worker to adopt. */
  async close(): Promise<void> {
    const { output, engine, wiring } = this.#deps;
    await this.#retireAll();
    this.#isClosed = true;
    this.#records.close();
    this.#logTrimmer.close();
    output.tailer.close();
    engine.close();
    await wiring.close(this.#running().length > 0);
  }

  /** Starts prepared containers a few at a time: after a reboot, all restart at once. */
  #handle(event: EngineEvent): void {
    const start = (taskId: TaskId): void => {
      if (this.#starts.admits(taskId)) this.#deps.engine.start(taskId);
    };
    for (const waiting of this.#starts.next(event)) start(waiting);
    if (event.kind === "prepared") start(event.taskId);
    this.#containers.get(event.taskId)?.onEngineEvent(event);
    if (event.kind === "exited" && this.#orphans.delete(event.taskId)) this.#changed(event.taskId);
  }

  /** Waits with a timeout: a `docker cp` whose client stalls must not block the shutdown. */
  async #retireAll(): Promise<void> {
    const pending = Promise.all(this.tasks().map((container) => container.retire()));
    await Promise.race([pending, sleep(STANDALONE_STOP_TIMEOUT_MS, undefined, { ref: false })]);
  }

  async #exclusive(
    taskId: TaskId,
    work: (container: StandaloneContainer) => Promise<Checked<void>>,
  ): Promise<Checked<void>> {
    const container = this.#containers.get(taskId);
    return container?.exclusive(() => work(container)) ?? noSuchContainer(taskId);
  }

  #running(): readonly StandaloneContainer[] {
    return this.tasks().filter((container) => container.isRunning);
  }

  #runningIds(): readonly TaskId[] {
    return [...this.#running().map(({ taskId }) => taskId), ...this.#orphans];
  }

  async #waitForAllExits(withinMs: number): Promise<void> {
    const signal = AbortSignal.timeout(withinMs);
    while (this.#runningIds().length > 0 && !signal.aborted) await this.#nextChange(signal);
  }

  #removeIfDone(taskId: TaskId): void {
    const record = this.#containers.get(taskId)?.record;
    if (record?.autoRemove !== true || record.status.exitCode === undefined) return;
    if (!this.#deps.output.isInUse(taskId)) void this.remove(taskId, true); // S2
  }

  #add(record: ContainerRecord): StandaloneContainer {
    const container = new StandaloneContainer(this.#deps, record);
    this.#containers.set(record.taskId, container);
    return container;
  }

  #nextChange(signal: AbortSignal): Promise<void> {
    return new Promise((resolve) => {
      const done = (): void => {
        watch.cancel();
        signal.removeEventListener("abort", done);
        resolve();
      };
      const watch = this.watch(done);
      signal.addEventListener("abort", done);
    });
  }

  #validate(record: ContainerRecord): Checked<never> | undefined {
    const { name, taskId } = record;
    if (name !== this.#containers.get(taskId)?.record.name && !/^[\w.-]+$/.test(name)) {
      return badRequest(`Invalid container name (${name}), only [a-zA-Z0-9_.-] are allowed`);
    }
    if (this.records().some((other) => other.name === name && other.taskId !== taskId))
      return nameInUse(name);
    const invalid = validateContainerRecord(record);
    return invalid === undefined ? undefined : badRequest(`invalid container: ${invalid}`);
  }

  #stopDisconnected(task: TaskId): void {
    this.#deps.log.write("warn", "a container lost its network or a port, and is stopped", {
      task,
    });
    this.#deps.engine.stop(task);
  }

  #announce(taskId: TaskId): void {
    const { state, pid } = this.#containers.get(taskId)?.status() ?? {};
    if (state === "running" && pid !== undefined) this.#deps.wiring.overlays?.started(taskId, pid);
  }

  #changed(taskId: TaskId): void {
    this.#announce(taskId);
    for (const watcher of this.#watchers) watcher(taskId);
    this.#removeIfDone(taskId);
  }
}

/** As in Docker, output is bounded only where `--log-opt max-size` asks for it. */
function logRetention({ taskId, task }: ContainerRecord): readonly LogTrimmerTask[] {
  const keepBytes = getLogRetentionBytes(task.log?.options ?? {});
  return keepBytes === undefined ? [] : [{ taskId, keepBytes }];
}

function nameInUse(name: string): Checked<never> {
  const remedy = "You have to remove (or rename) that container to be able to reuse that name.";
  const message = `Conflict. The container name "/${name}" is already in use. ${remedy}`;
  return apiError(409, "name-in-use", message);
}
