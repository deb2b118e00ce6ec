/**
 * Supervises the manager process of this node. The manager outlives a worker that dies, and the
 * next worker finds it by its lock and adopts it. A manager that exits by itself is restarted.
 */

import { type ChildProcess, fork } from "node:child_process";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import type { Log } from "@skein/common/io/log";
import { decodeWith } from "@skein/common/schema";
import { API_GROUP_OPTION, getApiGroupId } from "@skein/common/system/config/api-group";
import { buildManagerEnvironment } from "@skein/common/system/config/manager-environment";
import { findLockHolder } from "@skein/common/system/fs/lock-file";
import { killProcess } from "@skein/common/system/process/kill";
import { type MessageFromLauncher, toLauncherSchema } from "@skein/common/wire/local-messages";

/** A manager process that ended by itself is started again after this. */
const MANAGER_RESTART_MS = 1000;
/** A manager process that was told to stop is killed after this. */
const MANAGER_STOP_MS = 10_000;

export interface ManagerSupervisorOptions {
  readonly stateDir: string;
  readonly log: Log;
  /** The user asked the manager to leave the cluster. */
  readonly leave: (begun: () => void) => void;
  /** Called when the manager is about to restart. The manager waits for `begun`. */
  readonly restart: (begun: () => void) => void;
  /** Called when a manager process has taken over the node's API socket. */
  readonly serves: () => void;
}

export class ManagerSupervisor {
  readonly #options: ManagerSupervisorOptions;
  #child: ChildProcess | undefined;
  #adopted: number | undefined;
  #restartTimer: NodeJS.Timeout | undefined;
  #closed = false;

  constructor(options: ManagerSupervisorOptions) {
    this.#options = options;
    mkdirSync(this.#directory(), { recursive: true, mode: 0o700 });
  }

  /** Resolves to undefined once a manager is serving, or to the reason why it failed. */
  start(): Promise<string | undefined> {
    this.#adopted = findLockHolder(this.#directory());
    if (this.#adopted === undefined) return this.#fork();
    this.#options.log.write("info", "manager adopted", { pid: this.#adopted });
    this.#watchAdopted(this.#adopted);
    return Promise.resolve(undefined);
  }

  /** Does nothing for an adopted manager, which has no channel to this process. */
  send(message: MessageFromLauncher): void {
    if (this.#child?.connected === true) this.#child.send(message, () => undefined);
  }

  /** Resolves when no manager runs here any more. */
  async stop(): Promise<void> {
    this.#closed = true;
    clearTimeout(this.#restartTimer);
    // The launcher of a local cluster starts its first managers.
    if (this.#child === undefined) this.#adopted ??= findLockHolder(this.#directory());
    const pid = this.#child?.pid ?? this.#adopted;
    if (pid === undefined || !this.#isRunning()) return;
    killProcess(pid, "SIGTERM");
    const until = performance.now() + MANAGER_STOP_MS;
    while (this.#isRunning()) {
      if (performance.now() > until) killProcess(pid, "SIGKILL");
      await sleep(20);
    }
  }

  #directory(): string {
    return join(this.#options.stateDir, "manager");
  }

  #isRunning(): boolean {
    const child = this.#child;
    if (child !== undefined) return child.exitCode === null && child.signalCode === null;
    return this.#adopted !== undefined && findLockHolder(this.#directory()) === this.#adopted;
  }

  #fork(): Promise<string | undefined> {
    const group = getApiGroupId();
    const access = group === undefined ? [] : [API_GROUP_OPTION, String(group)];
    const child = fork(PROGRAM, ["--state-dir", this.#options.stateDir, ...access], {
      stdio: ["ignore", "inherit", "inherit", "ipc"],
      env: buildManagerEnvironment(process.env),
      execArgv: [],
    });
    this.#child = child;
    return new Promise((resolve) => {
      let isReady = false;
      let reason = "the manager process exited immediately";
      child.on("error", (error) => resolve(error.message));
      child.on("message", (raw) => {
        const message = decodeWith(toLauncherSchema, raw);
        if (!message.ok) return;
        if (message.value.kind === "failed") reason = message.value.error;
        const begun = (): void => void (child.connected && child.send({ kind: "leaving" }));
        if (message.value.kind === "leave") this.#options.leave(begun);
        if (message.value.kind === "restart") this.#options.restart(begun);
        if (message.value.kind !== "ready") return;
        isReady = true;
        this.#options.serves();
        resolve(undefined);
      });
      child.on("exit", (code, name) => {
        resolve(reason);
        if (this.#closed || !isReady) return;
        // Code 0 means that the manager was removed from the Raft group. If the node is still a
        // manager, the restarted process joins as a new member.
        const level = code === 0 ? "warn" : "error";
        this.#options.log.write(level, "manager process ended", { code, signal: name });
        this.#scheduleRestart();
      });
    });
  }

  #watchAdopted(pid: number): void {
    this.#restartTimer = setTimeout(() => {
      if (findLockHolder(this.#directory()) === pid) return this.#watchAdopted(pid);
      this.#adopted = undefined;
      this.#scheduleRestart();
    }, MANAGER_RESTART_MS);
  }

  #scheduleRestart(): void {
    this.#restartTimer = setTimeout(() => {
      void this.#fork().then((error) => {
        if (error === undefined || this.#closed) return;
        this.#options.log.write("error", "manager process not started", { error });
        this.#scheduleRestart();
      });
    }, MANAGER_RESTART_MS);
  }
}

const PROGRAM = fileURLToPath(new URL("../../manager/dist/skein-manager.mjs", import.meta.url));
