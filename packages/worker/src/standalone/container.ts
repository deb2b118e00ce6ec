/** One standalone container: carries out its starts, exits, restarts and health checks. */

import { constants, openSync } from "node:fs";
import { Socket } from "node:net";
import { apiError, type Checked } from "@skein/common/api/api-error";
import { noSuchContainer } from "@skein/common/api/find-container";
import type { TaskId } from "@skein/common/ids";
import type { Timer } from "@skein/common/io/clock";
import { NODE_SHUT_DOWN_MESSAGE } from "@skein/common/model/node-shutdown";
import { OOM_KILLED_SUFFIX } from "@skein/common/model/task";
import { ok, type Result } from "@skein/common/result";
import type { Assignment } from "@skein/common/wire/dispatch-messages";
import { buildHealthCheckSpec } from "../agent/check-spec.ts";
import { HealthMonitor } from "../agent/health.ts";
import { getStartFailureExitCode } from "../engine/container/start-failure.ts";
import type { AdoptedTask, EngineEvent } from "../engine/engine.ts";
import { createStdinPipe } from "../engine/process/terminal.ts";
import type { StandaloneOutput } from "./output.ts";
import { TemporaryStartError } from "./overlays.ts";
import { countNextRestart, RestartBackoff, shouldRestart } from "./restart-policy.ts";
import type { StandaloneOptions } from "./run.ts";
import { buildContainerAssignment, describeStandalone, prepareContainerRun } from "./run.ts";
import type { ContainerRecord } from "./store.ts";

export interface StandaloneContainerDeps extends StandaloneOptions {
  readonly output: StandaloneOutput;
  readonly records: () => readonly ContainerRecord[];
  readonly write: (record: ContainerRecord) => void;
  readonly changed: (taskId: TaskId) => void;
}

/** The exit code of a run whose exit was not observed. */
const KILLED = 137;

export class StandaloneContainer {
  readonly taskId: TaskId;
  record: ContainerRecord;
  /** The container's stdin. It stays open until the container or the client's input ends. */
  input: Socket | undefined;
  /** Counts the runs that ended or failed to start. */
  exitCount = 0;
  /** Counts the requests to stop, kill or remove it. */
  stopRequests = 0;
  /** The machine shuts down, so the next exit is not the container's own. */
  machineStops = false;
  readonly #deps: StandaloneContainerDeps;
  #queue: Promise<unknown> = Promise.resolve();
  /** Completes a pending start, with the engine's error if the start failed. */
  #started: ((error?: string) => void) | undefined;
  /** The number of restarts, including the pending start. */
  #restarts = 0;
  #health: HealthMonitor | undefined;
  #nextCheck: Timer | undefined;
  #restart: Timer | undefined;
  readonly #backoff = new RestartBackoff();
  #isRetired = false;

  constructor(deps: StandaloneContainerDeps, record: ContainerRecord) {
    this.#deps = deps;
    this.taskId = record.taskId;
    this.record = record;
  }

  assignment(): Assignment {
    return buildContainerAssignment(this.#deps, this.record);
  }

  status(): ContainerRecord["status"] {
    return this.record.status;
  }

  describe() {
    return describeStandalone(this.withAddresses());
  }

  healthReport() {
    return this.#health?.report();
  }

  /** The record, with the addresses that the container has on overlay networks. */
  withAddresses(): ContainerRecord {
    return this.#deps.wiring.withAddresses(this.record);
  }

  get isRunning(): boolean {
    return this.record.status.state === "running";
  }

  /** Runs `work` after all earlier operations on this container have finished. */
  exclusive<T>(work: () => Promise<Checked<T>>): Promise<Checked<T>> {
    const done = this.#queue.then(() =>
      this.#isRetired ? noSuchContainer(this.record.name) : work(),
    );
    this.#queue = done.catch(() => undefined);
    return done;
  }

  write(change: Partial<ContainerRecord>): void {
    this.record = { ...this.record, ...change };
    this.#deps.write(this.record);
    this.#deps.changed(this.taskId);
  }

  /** Resumes from the record and from the process that the engine found, if any. */
  restore(process: AdoptedTask | undefined): void {
    const { tailer } = this.#deps.output;
    // A full disk may have kept the start out of the record.
    const isUnrecorded = process?.state === "running" && !this.isRunning;
    if (process && (this.record.starting || isUnrecorded)) return this.#resumeStart(process);
    if (this.record.status.state === "ready") return tailer.expect(this.taskId);
    tailer.track(this.taskId, true);
    if (process?.state === "running") return this.#watchHealth();
    tailer.finish(this.taskId);
    // S1: the record says running but the process is gone, so the container has ended.
    if (this.isRunning) this.#onExit(process?.exitCode ?? KILLED);
    else this.#scheduleRestart();
  }

  /** Resolves when the container runs, or with the error. */
  start(): Promise<Checked<void>> {
    return this.exclusive(() => this.#run(undefined));
  }

  /** Blocks new operations, for a removal or a shutdown. Resolves when the current one ends. */
  retire(): Promise<unknown> {
    this.#isRetired = true;
    this.#restart?.cancel();
    this.#changeHealth((health) => health.pause());
    return this.#queue;
  }

  onEngineEvent(event: EngineEvent): void {
    const { clock, output, changed } = this.#deps;
    switch (event.kind) {
      case "spawned":
        output.tailer.track(this.taskId, false);
        return this.write({ starting: { restarts: this.#restarts } });
      case "started":
        output.tailer.track(this.taskId, false);
        return this.#onStarted(event.pid);
      case "rejected":
        return this.#started?.(event.error);
      case "checked":
        // The result may belong to the previous run.
        this.#changeHealth((health) => health.isChecking && health.checked(clock.now(), event));
        return changed(this.taskId);
      case "paused": {
        this.#changeHealth((health) =>
          event.isPaused ? health.pause() : health.resume(clock.now()),
        );
        const { paused: _, ...status } = this.record.status;
        return this.write({ status: event.isPaused ? { ...status, paused: true } : status });
      }
      case "exited":
        if (this.record.starting) return this.#started?.("it was stopped");
        return this.#onExit(event.exitCode, event.outOfMemory);
      default:
        return undefined;
    }
  }

  /** `restarts` is undefined if a client starts the container, and not its restart policy. */
  async #run(restarts: number | undefined): Promise<Checked<void>> {
    if (this.isRunning) return ok(undefined);
    this.#restart?.cancel();
    this.#restarts = restarts ?? 0;
    const error = await this.#launch().catch((thrown: Error) => thrown);
    if (restarts !== undefined && error instanceof TemporaryStartError)
      return this.#postpone(error.message);
    return this.#finishStart(error instanceof Error ? error.message : error);
  }

  /** After a reboot, a restart policy may run before there is a leader or a disk. It retries. */
  #postpone(error: string): Checked<void> {
    this.#release();
    this.write({ status: this.#statusWith({ error: error.slice(0, 250) }) });
    this.#scheduleRestart();
    return ok(undefined);
  }

  /** Continues a start that the previous worker began. */
  #resumeStart({ state, pid, exitCode = KILLED, error }: AdoptedTask): void {
    this.#restarts = this.record.starting?.restarts ?? 0;
    this.#deps.output.tailer.track(this.taskId, true);
    if (pid !== undefined) return this.#onStarted(pid);
    if (error !== undefined) return void this.#finishStart(error);
    if (state === "exited") {
      this.record = { ...this.#recordAfterStart(), stopped: false };
      return this.#onExit(exitCode);
    }
    const result = new Promise<string | undefined>((resolve) => {
      this.#started = resolve;
    });
    void this.exclusive(async () => this.#finishStart(await result));
  }

  /** The status with a new error in place of that of the last run. */
  #statusWith(failure: { readonly error: string }): ContainerRecord["status"] {
    const { outOfMemory: _, ...status } = this.record.status;
    return { ...status, ...failure };
  }

  #recordAfterStart(): ContainerRecord {
    const { starting: _, ...record } = this.record;
    return { ...record, restarts: this.#restarts };
  }

  #onStarted(pid: number): void {
    const at = this.#deps.clock.wall();
    this.record = this.#recordAfterStart();
    this.#watchHealth();
    this.#started?.();
    this.write({ status: { state: "running", at, message: "started", pid }, stopped: false });
  }

  #finishStart(error: string | undefined): Checked<void> {
    if (error === undefined) return ok(undefined);
    this.#release();
    this.record = this.#recordAfterStart();
    const failure = { exitCode: getStartFailureExitCode(error), error: error.slice(0, 250) };
    this.write({ stopped: true, status: this.#statusWith(failure) });
    // The Docker CLI derives its own exit code from this message.
    return apiError(400, "start-failed", `failed to start the container: ${error}`);
  }

  /** Resolves with the error if the start fails. */
  async #launch(): Promise<string | undefined> {
    const { engine, output, wiring, records } = this.#deps;
    const { taskId, record } = this;
    if (record.status.state !== "ready") await output.finish(taskId);
    output.tailer.expect(taskId);
    const spec = await prepareContainerRun(this.#deps, record, records());
    const published = await wiring.publish(taskId, record.bindings ?? []);
    const input =
      record.stdin || record.tty ? await openStdinPipe(engine.directory(taskId)) : undefined;
    if (input?.ok === false) return input.error;
    this.input = input?.value.socket;
    this.record = { ...this.record, published };
    return new Promise((resolve) => {
      this.#started = resolve;
      engine.prepare({ ...spec, ...(input && { input: input.value.path }) });
    });
  }

  #onExit(exitCode: number, outOfMemory = false): void {
    const at = this.#deps.clock.wall();
    this.#backoff.onExit(at - this.record.status.at);
    this.#release();
    const state = exitCode === 0 ? "complete" : "failed";
    this.write({
      status: {
        state,
        at,
        message: this.machineStops ? NODE_SHUT_DOWN_MESSAGE : "ended",
        ...(this.machineStops && { errorCode: "node-shut-down" }),
        exitCode,
        ...(outOfMemory && { error: OOM_KILLED_SUFFIX, outOfMemory }),
      },
    });
    this.#scheduleRestart();
  }

  /** Releases the resources of a run. The next operation waits until the network is detached. */
  #release(): void {
    const { output, wiring, log } = this.#deps;
    this.exitCount += 1;
    this.input?.destroy();
    this.input = undefined;
    this.#changeHealth((health) => health.pause());
    output.tailer.finish(this.taskId);
    const willRestart = (): boolean => !this.#isRetired && shouldRestart(this.record);
    const detached = wiring.detach(this.taskId, willRestart).catch((error: unknown) => {
      log.write("warn", "a container's network was not removed", { error: String(error) });
    });
    this.#queue = this.#queue.then(() => detached);
  }

  #scheduleRestart(): void {
    if (this.#isRetired || !shouldRestart(this.record)) return;
    const restart = async () =>
      shouldRestart(this.record) ? this.#run(countNextRestart(this.record)) : ok(undefined);
    const delayMs = this.#backoff.nextDelayMs();
    this.#restart = this.#deps.clock.after(delayMs, () => void this.exclusive(restart));
  }

  #watchHealth(): void {
    const { health } = this.record.task.process;
    if (health === undefined || this.#isRetired) return;
    this.#health = new HealthMonitor(health, this.#deps.clock.now(), "standalone");
    this.#changeHealth(() => undefined);
  }

  /** Applies a change to the monitor, and schedules the check that it wants next. */
  #changeHealth(change: (health: HealthMonitor) => void): void {
    const { engine, clock, defaults } = this.#deps;
    if (this.#health === undefined) return;
    change(this.#health);
    this.#nextCheck?.cancel();
    const at = this.#health.wakeAt();
    if (at === undefined || this.#isRetired) return;
    this.#nextCheck = clock.after(Math.max(0, at - clock.now()), () => {
      const spec = buildHealthCheckSpec(this.assignment(), defaults);
      if (spec === undefined || this.#health?.takeDue(at) !== true) return;
      engine.check({ ...spec, ...(this.record.resources && { isLimited: true }) });
    });
  }
}

interface StdinPipe {
  readonly path: string;
  /** Closing this socket ends the program's standard input. */
  readonly socket: Socket;
}

/** Opens the named pipe that is a container's stdin. The worker holds it until the input ends. */
async function openStdinPipe(directory: string): Promise<Result<StdinPipe, string>> {
  const path = await createStdinPipe(directory, undefined);
  if (!path.ok) return path;
  // O_RDWR, or the open would wait for a reader. O_NONBLOCK, or a program that does not read would
  // block a thread.
  const fd = openSync(path.value, constants.O_RDWR | constants.O_NONBLOCK);
  const socket = new Socket({ fd, readable: false, writable: true });
  socket.on("error", () => undefined); // EPIPE: the program ended. The engine reports that.
  return ok({ path: path.value, socket });
}
