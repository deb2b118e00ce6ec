/**
 * Runs tasks on a simulated machine. Like real processes, they belong to the machine and outlive
 * the agent, and a new engine adopts them. Preparing, starting and stopping take random times.
 */
import { assert, must } from "@skein/common/assert";
import { compareIds, type TaskId } from "@skein/common/ids";
import type {
  AdoptedTask,
  EngineEvent,
  HealthCheckSpec,
  RunSpec,
  TaskEngine,
} from "@skein/worker/engine/engine";
import type { SimProcessClock } from "../sim-clock.ts";
import type { SimRandom } from "../sim-random.ts";

export interface SimTaskProcess {
  readonly spec: RunSpec;
  readonly pid: number;
  state: "prepared" | "running" | "exited";
  exitCode: number;
  stopped: boolean;
  /** It ran when the machine was lost. */
  isLost?: true;
  /** It does not listen on its port. */
  isClosed?: boolean;
  /** It fails its health check. */
  isSick?: boolean;
}

/** What tasks do besides running, in a scenario that cares. */
export interface SimWorkload {
  /** Added to the node's description. */
  readonly capabilities?: readonly string[];
  prepare(spec: RunSpec): void;
  /** Called when the agent asks for the start. The process begins a moment later. */
  start(spec: RunSpec): void;
  /** How long the process runs on after its stop signal. */
  getStopMs(spec: RunSpec): number;
}

/** The state that survives an agent: the task processes and their exit codes. */
export class SimMachine {
  readonly processes = new Map<TaskId, SimTaskProcess>();
  /** The current agent's engine, which is told when a process exits. */
  engine: SimEngine | undefined;
  /** Called whenever a task's process starts. */
  began: ((spec: RunSpec) => void) | undefined;
  workload: SimWorkload | undefined;
  /** How often the machine was lost. */
  boots = 0;
  #nextPid = 1000;

  pid(): number {
    this.#nextPid += 1;
    return this.#nextPid;
  }

  running(): readonly SimTaskProcess[] {
    return [...this.processes.values()]
      .filter((process) => process.state === "running")
      .toSorted((a, b) => compareIds(a.spec.taskId, b.spec.taskId));
  }

  /** A process ends: by itself, by a signal, or because the machine is lost. */
  end(taskId: TaskId, exitCode: number): void {
    const process = this.processes.get(taskId);
    if (process?.state !== "running") return;
    process.state = "exited";
    process.exitCode = exitCode;
    this.engine?.exited(process);
  }

  /** Loses the machine: all its processes end at once, and no engine is told. */
  lose(): void {
    this.engine = undefined;
    this.boots += 1;
    for (const process of this.running()) {
      process.isLost = true;
      this.end(process.spec.taskId, 137);
    }
  }
}

export class SimEngine implements TaskEngine {
  readonly #machine: SimMachine;
  readonly #clock: SimProcessClock;
  readonly #random: SimRandom;
  #listener: ((event: EngineEvent) => void) | undefined;

  constructor(machine: SimMachine, clock: SimProcessClock, random: SimRandom) {
    this.#machine = machine;
    this.#clock = clock;
    this.#random = random;
    machine.engine = this;
  }

  onEvent(listener: (event: EngineEvent) => void): void {
    this.#listener = listener;
  }

  adopt(done: (found: readonly AdoptedTask[]) => void): void {
    const found = [...this.#machine.processes.values()]
      .filter((process) => process.state !== "prepared")
      .toSorted((a, b) => compareIds(a.spec.taskId, b.spec.taskId))
      .map((process): AdoptedTask => {
        const { taskId } = process.spec;
        const { isLost } = process;
        return process.state === "running"
          ? { taskId, state: "running", pid: process.pid }
          : { taskId, state: "exited", exitCode: process.exitCode, ...(isLost && { isLost }) };
      });
    this.#clock.deliver(1, () => done(found));
  }

  prepare(spec: RunSpec): void {
    const runs = this.#machine.processes.get(spec.taskId)?.state === "running";
    assert(!runs, () => `task ${spec.taskId} is prepared again while its process runs`);
    const pid = this.#machine.pid();
    const process: SimTaskProcess = { spec, pid, state: "prepared", exitCode: 0, stopped: false };
    this.#machine.processes.set(spec.taskId, process);
    this.#machine.workload?.prepare(spec);
    this.#later(() => this.tell({ kind: "prepared", taskId: spec.taskId }));
  }

  start(taskId: TaskId): void {
    const prepared = this.#machine.processes.get(taskId);
    if (prepared !== undefined) this.#machine.workload?.start(prepared.spec);
    this.#later(() => {
      const process = this.#machine.processes.get(taskId);
      if (process?.state !== "prepared") return;
      process.state = "running";
      this.tell({ kind: "started", taskId, pid: process.pid });
      if (process.state === "running") this.#machine.began?.(process.spec);
      this.tell({ kind: "settled", taskId });
      // As with the real engine, a stop requested before the start takes effect now.
      if (process.stopped) this.#later(() => this.#machine.end(taskId, 143));
    });
  }

  check({ taskId }: HealthCheckSpec): void {
    this.#later(() => {
      const process = this.#machine.processes.get(taskId);
      const healthy = process?.state === "running" && !process.isClosed && !process.isSick;
      this.tell({ kind: "checked", taskId, healthy, output: healthy ? "" : "no response" });
    });
  }

  stop(taskId: TaskId): void {
    const process = this.#machine.processes.get(taskId);
    if (process === undefined) return;
    process.stopped = true;
    const stopMs = this.#machine.workload?.getStopMs(process.spec);
    this.#later(() => this.#machine.end(taskId, 143), stopMs);
  }

  remove(taskId: TaskId): void {
    const process = this.#machine.processes.get(taskId);
    if (process?.state === "running") return;
    this.#machine.processes.delete(taskId);
  }

  exited(process: SimTaskProcess): void {
    const { taskId } = must(process.spec, "spec");
    const { exitCode, stopped } = process;
    this.#clock.deliver(0, () => this.tell({ kind: "exited", taskId, exitCode, stopped }));
  }

  #later(what: () => void, extraMs = 0): void {
    this.#clock.deliver(this.#random.between(1, 20) + extraMs, what);
  }

  tell(event: EngineEvent): void {
    this.#listener?.(event);
  }
}
