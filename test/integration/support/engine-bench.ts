/** A test harness around the process engine. It records events and finds leftover processes. */

import { existsSync, mkdtempSync, readdirSync, readFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TaskId, taskId } from "@skein/common/ids";
import { silentLog } from "@skein/common/io/log";
import { removeTaskSecrets } from "@skein/common/system/fs/secret-directories";
import { killProcess } from "@skein/common/system/process/kill";
import { readProcessStartTime } from "@skein/common/system/process/process-stat";
import { scanTaskProcesses } from "@skein/common/system/process/task-marks";
import { systemClock } from "@skein/common/system/system-clock";
import type { AdoptedTask, EngineEvent, RunSpec } from "@skein/worker/engine/engine";
import { Cgroups } from "@skein/worker/engine/limits/cgroup";
import { TaskNamespaces } from "@skein/worker/engine/mounts/namespaces";
import { SecretFiles } from "@skein/worker/engine/mounts/secrets";
import { createProcessEngine } from "@skein/worker/engine/process-engine";
import { VolumeStore } from "@skein/worker/engine/volumes/store";
import { prepareContainer } from "@skein/worker/images/prepare-container";
import { expect } from "chai";
import { removeScratch } from "../../support/remove-scratch.ts";
import { WaitTimeoutError } from "../../support/wait.ts";

/** A busy machine takes seconds for what takes milliseconds on a quiet one. */
const DEADLINE_MS = 15_000;
const SPAWNER = new URL("../../../packages/worker/dist/spawner.mjs", import.meta.url);
/** Makes task ids unique per run, so that processes of another run are never matched. */
export const RUN = `${process.pid}x${process.hrtime.bigint()}`;

export class EngineBench {
  readonly directory = mkdtempSync(join(tmpdir(), "skein-engine-"));
  readonly events: EngineEvent[] = [];
  readonly waiting = new Set<() => void>();
  readonly cgroups = new Cgroups(`skein-test-${RUN}`);
  readonly secrets = new SecretFiles({ node: `test-${RUN}`, disk: undefined });
  engine = this.fresh();

  fresh() {
    const engine = createProcessEngine({
      directory: join(this.directory, "tasks"),
      clock: systemClock(),
      log: silentLog,
      cgroups: this.cgroups,
      secrets: this.secrets,
      namespaces: new TaskNamespaces(),
      volumes: new VolumeStore(join(this.directory, "volumes"), Date.now),
      hidden: () => [join(this.directory, "tasks"), ...this.secrets.listAllRoots()],
      prepareContainer,
      spawner: SPAWNER,
      startsMax: () => 2,
    });
    engine.onEvent((event) => {
      this.events.push(event);
      for (const wake of this.waiting) wake();
    });
    return engine;
  }

  /** Simulates an agent restart, and returns the tasks that the new engine adopts. */
  async restart(): Promise<readonly AdoptedTask[]> {
    this.engine.close();
    this.engine = this.fresh();
    return new Promise((done) => this.engine.adopt(done));
  }

  async event<K extends EngineEvent["kind"]>(
    kind: K,
    task: TaskId,
  ): Promise<Extract<EngineEvent, { readonly kind: K }>> {
    const found = () => this.events.find((event) => event.kind === kind && event.taskId === task);
    const event = await this.until(found, `${kind} of ${task}`);
    // The cast is safe because `found` compared the kind.
    return event as Extract<EngineEvent, { readonly kind: K }>;
  }

  async until<T>(poll: () => T | undefined | false, what: string): Promise<T> {
    const end = Date.now() + DEADLINE_MS;
    for (;;) {
      const value = poll();
      if (value !== undefined && value !== false) return value;
      if (Date.now() > end)
        throw new WaitTimeoutError(`no ${what}: ${JSON.stringify(this.events)}`);
      await new Promise<void>((done) => {
        const timer = setTimeout(wake, 10);
        const { waiting } = this;
        waiting.add(wake);
        function wake(): void {
          clearTimeout(timer);
          waiting.delete(wake);
          done();
        }
      });
    }
  }

  async prepared(spec: RunSpec): Promise<void> {
    this.engine.prepare(spec);
    await this.event("prepared", spec.taskId);
  }

  async started(spec: RunSpec): Promise<number> {
    await this.prepared(spec);
    this.engine.start(spec.taskId);
    return (await this.event("started", spec.taskId)).pid;
  }

  output(task: TaskId, stream: "stdout" | "stderr" = "stdout"): string {
    const path = join(this.directory, "tasks", task, stream);
    return existsSync(path) ? readFileSync(path, "utf8") : "";
  }

  printed(task: TaskId, text: string): Promise<true> {
    return this.until(() => this.output(task).includes(text), `"${text}" in the output of ${task}`);
  }

  /** Waits for the end too: a killed process still has to run, and to release its namespaces. */
  async kill(pid: number): Promise<void> {
    killProcess(pid, "SIGKILL");
    await this.until(() => readProcessStartTime(pid) === undefined, `end of process ${pid}`);
  }

  /** Cleans up. Kills any leftover process and then fails the test. */
  close(): void {
    const left = listProcesses(RUN);
    // The marks also find a child that has cleared its environment.
    const marked = [...scanTaskProcesses()].filter(({ marks }) =>
      [...marks].some((mark) => mark.startsWith(`${RUN}-`)),
    );
    for (const { pid } of [...left, ...marked]) killProcess(pid, "SIGKILL");
    this.engine.close();
    removeScratch(this.directory);
    removeTaskSecrets(`test-${RUN}`, { isEnd: true });
    expect(left, "processes left behind").to.deep.equal([]);
  }
}

let next = 0;

export function shell(script: string, options: Partial<RunSpec> = {}): RunSpec {
  return spec(["/bin/sh", "-c", script], options);
}

export function spec(argv: readonly string[], options: Partial<RunSpec> = {}): RunSpec {
  next += 1;
  const id = taskId(`${RUN}-${next}`);
  const env = { PATH: process.env["PATH"] ?? "", SKEIN_TASK_ID: id, ...options.env };
  const named = { name: "web.1", nodeName: "worker-2" };
  const base = { taskId: id, ...named, argv, stopSignal: "SIGTERM", stopGraceMs: 3000 };
  return { ...base, ...options, env };
}

export interface Seen {
  readonly pid: number;
  readonly command: string;
}

/** Lists the live processes whose SKEIN_TASK_ID starts with `prefix`. */
export function listProcesses(prefix: string): readonly Seen[] {
  return living().filter(({ pid }) =>
    readOr(`/proc/${pid}/environ`).includes(`SKEIN_TASK_ID=${prefix}`),
  );
}

export function inSession(session: number): readonly Seen[] {
  return living().filter(({ pid }) => stat(pid)[3] === String(session));
}

export function living(): readonly Seen[] {
  const pids = readdirSync("/proc").map(Number).filter(Number.isInteger);
  const alive = pids.filter((pid) => !["Z", "X", undefined].includes(stat(pid)[0]));
  return alive.map((pid) => ({
    pid,
    command: readOr(`/proc/${pid}/cmdline`).replaceAll("\0", " "),
  }));
}

/** The fields of /proc/<pid>/stat, starting with the process state. */
export function stat(pid: number): readonly string[] {
  const text = readOr(`/proc/${pid}/stat`);
  return text === "" ? [] : text.slice(text.lastIndexOf(")") + 2).split(" ");
}

function readOr(path: string): string {
  try {
    return readFileSync(path, "latin1");
  } catch {
    return "";
  }
}
