/**
 * Simulates a machine that is not yet in a cluster: a worker process with its own address in
 * 127.0.0.0/8.
 */

import { type ChildProcess, execFile, spawn } from "node:child_process";
import { chownSync, mkdtempSync, readFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { findLockHolder } from "@skein/common/system/fs/lock-file";
import { removeTaskSecrets } from "@skein/common/system/fs/secret-directories";
import { killProcess } from "@skein/common/system/process/kill";
import { type ApiRequestOptions, type ApiResponse, requestApi } from "./api-client.ts";
import { removeScratch } from "./remove-scratch.ts";
import { until } from "./wait.ts";

const PROGRAM = "packages/worker/dist/skein-worker.mjs";
const CLI = "packages/cli/dist/skein.mjs";
const DEADLINE_MS = 30_000;
/** A /24 derived from the pid, so that parallel test processes do not collide. */
const CORNER = `127.${100 + (process.pid % 90)}.${Math.floor(process.pid / 90) % 250}`;

/** A machine's address, and the command prefix (`inside`) that runs a program on it. */
export interface MachineOptions {
  readonly address: string;
  readonly inside: readonly string[];
  /** An ordinary user to run as. Defaults to the user who runs the tests. */
  readonly uid?: number;
  /** Extra options for the worker. */
  readonly options?: readonly string[];
  /** Omits `--name`, so that the worker uses the hostname. */
  readonly isUnnamed?: boolean;
}

export class Machine {
  readonly name: string;
  address: string;
  /** The built checkout or package that provides the worker and the CLI. */
  root = fileURLToPath(new URL("../..", import.meta.url));
  readonly directory: string;
  readonly socket: string;
  readonly #inside: readonly string[];
  #options: readonly string[];
  readonly #output: string[] = [];
  #process: ChildProcess | undefined;

  constructor(
    at: number,
    where: MachineOptions = { address: `${CORNER}.${at}`, inside: [] },
    parentDirectory = tmpdir(),
  ) {
    this.name = `host-${at}`;
    this.address = where.address;
    this.#options = [...(where.isUnnamed ? [] : ["--name", this.name]), ...(where.options ?? [])];
    this.directory = mkdtempSync(join(parentDirectory, "skein-m-"));
    const { uid, inside } = where;
    this.#inside = uid === undefined ? inside : [...inside, ...asUser(uid, this.directory)];
    if (uid !== undefined) chownSync(this.directory, uid, uid);
    this.socket = join(this.directory, "skein.sock");
  }

  /** `ready` is the path of the ready file. Tests of a full disk must put it on another disk. */
  async start(ready = join(this.directory, "ready")): Promise<this> {
    const own = ["--state-dir", this.directory, "--ready-file", ready];
    const [command = "", ...before] = [...this.#inside, process.execPath];
    const child = spawn(command, [...before, join(this.root, PROGRAM), ...own, ...this.#options], {
      stdio: ["ignore", "pipe", "pipe", "ipc"],
      // Linux shares the CPU by session. In the test's session, all machines together would get
      // only as much as one node of a local cluster.
      detached: true,
    });
    const keep = (chunk: Buffer): void => void this.#output.push(chunk.toString("utf8"));
    // Only `stopWorker()` uses the IPC channel, so the channel must not keep the test process
    // alive.
    child.channel?.unref();
    child.stdout?.on("data", keep);
    child.stderr?.on("data", keep);
    this.#process = child;
    await until(DEADLINE_MS, `${this.name} serves`, () => {
      return readText(ready).trim() === String(child.pid);
    });
    return this;
  }

  request(what: string, options?: ApiRequestOptions): Promise<ApiResponse> {
    return requestApi(this.socket, what, options);
  }

  /** Runs `skein` against this machine's socket. `text` holds stdout, then stderr. */
  skein(...args: readonly string[]): Promise<{ readonly code: number; readonly text: string }> {
    const env = { ...process.env, SKEIN_HOST: `unix://${this.socket}`, NO_COLOR: "1" };
    return new Promise((resolve) => {
      execFile(process.execPath, [join(this.root, CLI), ...args], { env }, (error, out, err) => {
        resolve({ code: error === null ? 0 : Number(error.code ?? 1), text: `${out}${err}` });
      });
    });
  }

  init(): Promise<ApiResponse> {
    return this.request("POST /swarm/init", { body: { AdvertiseAddr: this.address } });
  }

  join(manager: Machine, token: string): Promise<ApiResponse> {
    const RemoteAddrs = [`${manager.address}:2377`];
    const body = { AdvertiseAddr: this.address, RemoteAddrs, JoinToken: token };
    return this.request("POST /swarm/join", { body });
  }

  async tokens(): Promise<{ readonly Worker: string; readonly Manager: string }> {
    const { body } = await this.request("GET /swarm");
    return (body as { JoinTokens: { Worker: string; Manager: string } }).JoinTokens;
  }

  /** Stops the machine and restarts it with another address. */
  async move(address: string): Promise<void> {
    await this.stop();
    this.address = address;
    this.#options = [...this.#options, "--advertise-addr", address];
    await this.start();
  }

  /** Replaces the worker's extra options, from its next start. */
  setOptions(options: readonly string[]): void {
    this.#options = ["--name", this.name, ...options];
  }

  /** Returns all output of the worker and its manager process. */
  output(): string {
    return this.#output.join("");
  }

  /** Kills the worker, as in a crash. Its tasks keep running. */
  async kill(): Promise<void> {
    const child = this.#process;
    if (child === undefined || hasEnded(child)) return;
    const ended = new Promise((resolve) => child.once("exit", resolve));
    child.kill("SIGKILL");
    await ended;
  }

  /** Stops the worker for a planned restart. Its tasks keep running. */
  async stopWorker(): Promise<void> {
    const child = this.#process;
    if (child === undefined) return;
    const ended = new Promise((resolve) => child.once("exit", resolve));
    child.send({ kind: "stop", reason: "a restart", keepTasks: true });
    await ended;
  }

  async stop(): Promise<void> {
    const child = this.#process;
    const manager = findLockHolder(join(this.directory, "manager"));
    if (child === undefined) return;
    if (!hasEnded(child)) {
      const ended = new Promise((resolve) => child.once("exit", resolve));
      child.kill("SIGTERM");
      const timer = setTimeout(() => child.kill("SIGKILL"), DEADLINE_MS);
      await ended;
      clearTimeout(timer);
    }
    if (manager !== undefined && findLockHolder(join(this.directory, "manager")) === manager) {
      killProcess(manager, "SIGKILL");
      // Wait for the exit, because the next manager uses the same address.
      await until(DEADLINE_MS, "its manager ended", () => {
        return findLockHolder(join(this.directory, "manager")) !== manager;
      });
    }
  }

  async remove(): Promise<void> {
    await this.stop();
    const [, node] = /"nodeId": *"([^"]+)"/.exec(readText(join(this.directory, "node.json"))) ?? [];
    if (node !== undefined) removeTaskSecrets(node, { isEnd: true });
    removeScratch(this.directory);
  }
}

function hasEnded(child: ChildProcess): boolean {
  return child.exitCode !== null || child.signalCode !== null;
}

/** Returns the command prefix that runs a program as an ordinary user. */
export function asUser(uid: number, home: string): readonly string[] {
  const user = [`--reuid=${uid}`, `--regid=${uid}`, "--clear-groups"];
  return ["setpriv", ...user, "env", `HOME=${home}`];
}

function readText(path: string): string {
  try {
    return readFileSync(path, "utf8");
  } catch {
    return "";
  }
}
