/**
 * The agent's client for its spawner (spawner-main.ts). The spawner is forked on first use, and
 * again after it has died or stalled.
 */

import { type ChildProcess, fork } from "node:child_process";
import type { TaskId } from "@skein/common/ids";
import { fail, ok, type Result } from "@skein/common/result";
import { ProcessWatchdog } from "../../watchdog/shell/process-watchdog.ts";
import { sampleThread } from "../../watchdog/shell/thread-sample.ts";
import type { StallReporter } from "../../watchdog/stall-reports.ts";
import type { HealthCheckResult, HealthCheckSpec } from "../engine.ts";
import type { TaskStdioSpec } from "../task-files.ts";
import type { NsenterCommand } from "./launch-spec.ts";
import { describeSystemError } from "./resolve.ts";
import type { WrapperShellOptions } from "./wrapper.ts";

/** Descriptors are not sent. The spawner opens the files that the wrapper inherits. */
export interface SpawnRequest {
  /** The task, and which of its files to open. */
  readonly spec: TaskStdioSpec;
  /** Where the tasks' directories are. */
  readonly root: string;
  readonly wrapper: Omit<WrapperShellOptions, "descriptors" | "inherited">;
  /** Paths of further files that the wrapper inherits, in descriptor order. */
  readonly inherits: readonly string[];
  /** False if no control group gives the task a CPU weight. */
  readonly hasCpuGroup: boolean;
  readonly isCpuLimited: boolean;
}

/** Agent and spawner come from the same build, so their IPC messages are not validated. */
export type MessageToSpawner =
  | { readonly kind: "ping" }
  | { readonly kind: "spawn"; readonly request: SpawnRequest }
  /** Lets the command begin, or ends the wrapper without it. */
  | { readonly kind: "release"; readonly taskId: TaskId; readonly go: boolean }
  | {
      readonly kind: "check";
      readonly id: number;
      readonly spec: HealthCheckSpec;
      readonly entrance?: NsenterCommand;
    };

export type MessageFromSpawner =
  | { readonly kind: "pong" }
  | {
      readonly kind: "spawned";
      readonly taskId: TaskId;
      readonly pid: number;
      readonly startTime: number;
    }
  /** The spawn failed. `error` is the system's message. */
  | { readonly kind: "refused"; readonly taskId: TaskId; readonly error: string }
  | { readonly kind: "settled"; readonly taskId: TaskId }
  /** The wrapper has exited. Other processes of the task may remain. */
  | { readonly kind: "ended"; readonly taskId: TaskId }
  | { readonly kind: "checked"; readonly id: number; readonly result: HealthCheckResult };

export interface SpawnerCallbacks {
  /** A released program has finished starting: it is idle or doing its work. */
  settled(taskId: TaskId): void;
  /** The task's wrapper has exited. */
  ended(taskId: TaskId): void;
  /** The spawner died, so the exits of its tasks will not be reported. */
  lost(): void;
}

export type SpawnedProcess = Extract<MessageFromSpawner, { readonly kind: "spawned" }>;

const LOST = "the spawner process exited";

export class SpawnerClient {
  readonly #program: URL;
  readonly #listener: SpawnerCallbacks;
  readonly #starts = new Map<TaskId, (result: Result<SpawnedProcess, string>) => void>();
  readonly #checks = new Map<number, (result: Result<HealthCheckResult, string>) => void>();
  readonly #stalls: StallReporter;
  #watchdog: ProcessWatchdog | undefined;
  #lastCheck = 0;
  #process: ChildProcess | undefined;

  constructor(program: URL, listener: SpawnerCallbacks, stalls: StallReporter) {
    this.#stalls = stalls;
    this.#program = program;
    this.#listener = listener;
  }

  /** Forks the spawner early, so that the first task does not wait for it. */
  warmUp(): void {
    this.#process ??= this.#fork();
  }

  /** Resolves when the wrapper exists and waits to be released, or with the system's error. */
  spawn(request: SpawnRequest): Promise<Result<SpawnedProcess, string>> {
    return new Promise((done) => {
      this.#starts.set(request.spec.taskId, done);
      this.#send({ kind: "spawn", request });
    });
  }

  release(taskId: TaskId, go: boolean): void {
    if (this.#process !== undefined) this.#send({ kind: "release", taskId, go });
  }

  /** Fails if the spawner dies, or cannot be started. */
  check(
    spec: HealthCheckSpec,
    entrance: NsenterCommand | undefined,
  ): Promise<Result<HealthCheckResult, string>> {
    this.#lastCheck += 1;
    const id = this.#lastCheck;
    return new Promise((done) => {
      this.#checks.set(id, done);
      this.#send({ kind: "check", id, spec, ...(entrance === undefined ? {} : { entrance }) });
    });
  }

  /** Running tasks continue. Wrappers that were not released exit. */
  close(): void {
    this.#watchdog?.close();
    const process = this.#process;
    this.#process = undefined;
    if (process?.connected === true) process.disconnect();
  }

  #send(message: MessageToSpawner): void {
    try {
      this.warmUp();
    } catch (error) {
      return this.#failPending(describeSystemError(error));
    }
    // Without a channel, or after a send error, the `error` or `exit` event follows.
    if (this.#process?.connected === true) this.#process.send(message, () => undefined);
  }

  #fork(): ChildProcess {
    const child = fork(this.#program, [], {
      // In its own session it gets none of the terminal's signals to the agent.
      detached: true,
      cwd: "/",
      env: {},
      execArgv: [],
      stdio: ["ignore", "ignore", "inherit", "ipc"],
    });
    // The sender is our own code, so the message's type can be trusted.
    child.on("message", (message: MessageFromSpawner) => this.#onMessage(message));
    child.on("error", (error) => this.#lost(child, describeSystemError(error)));
    child.on("exit", () => this.#lost(child, LOST));
    this.#watchdog ??= new ProcessWatchdog(
      {
        name: "spawner",
        ping: () => (this.#process ? this.#send({ kind: "ping" }) : this.#watchdog?.heard()),
        sample: () => sampleThread(this.#process?.pid),
        kill: () => this.#process?.kill("SIGKILL"),
      },
      this.#stalls,
    );
    child.unref();
    child.channel?.unref();
    return child;
  }

  #onMessage(message: MessageFromSpawner): void {
    this.#watchdog?.heard();
    switch (message.kind) {
      case "pong":
        return;
      case "spawned":
        return this.#started(message.taskId, ok(message));
      case "refused":
        return this.#started(message.taskId, fail(message.error));
      case "settled":
        return this.#listener.settled(message.taskId);
      case "ended":
        return this.#listener.ended(message.taskId);
      case "checked":
        this.#checks.get(message.id)?.(ok(message.result));
        this.#checks.delete(message.id);
    }
  }

  #started(taskId: TaskId, result: Result<SpawnedProcess, string>): void {
    this.#starts.get(taskId)?.(result);
    this.#starts.delete(taskId);
  }

  #lost(child: ChildProcess, reason: string): void {
    if (this.#process !== child) return;
    this.#process = undefined;
    this.#failPending(reason);
    this.#listener.lost();
  }

  #failPending(reason: string): void {
    for (const taskId of [...this.#starts.keys()]) this.#started(taskId, fail(reason));
    for (const done of this.#checks.values()) done(fail(reason));
    this.#checks.clear();
  }
}
