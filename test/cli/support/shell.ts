/** Simulates a user's shell: runs `skein` as a process, with a separate home and clusters. */

import { type ChildProcess, spawn } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { createServer, type Server } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { killProcess } from "@skein/common/system/process/kill";
import { until } from "../../support/wait.ts";

export const ROOT = fileURLToPath(new URL("../../..", import.meta.url));
export const SKEIN = join(ROOT, "packages/cli/bin/skein");

/** Flags for a service whose updates need not be watched for the default 5 s. */
export const SHORT_MONITOR = ["--update-monitor", "1ms", "--rollback-monitor", "1ms"];

const LIMIT_MS = 30_000;

export interface CommandResult {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
  readonly out: string;
  readonly err: string;
}

export interface RunOptions {
  readonly cwd?: string;
  readonly env?: Readonly<Record<string, string>>;
  /** Sends the signal once stdout or stderr contains the text. */
  readonly signalOn?: { readonly text: string; readonly signal: NodeJS.Signals };
  readonly uid?: number;
}

export class Shell {
  readonly home: string;
  readonly #stateDirs: string[] = [];

  constructor() {
    this.home = mkdtempSync(join(tmpdir(), "skein-cli-"));
  }

  /** Returns the path of a state directory. `close` stops its cluster and deletes it. */
  stateDir(name: string): string {
    const path = join(this.home, name);
    if (!this.#stateDirs.includes(path)) this.#stateDirs.push(path);
    return path;
  }

  /** Runs `skein`. `up` gets --no-dashboard; tests that need a dashboard start their own. */
  skein(args: readonly string[], options: RunOptions = {}): Promise<CommandResult> {
    const quiet = args.includes("up") ? ["--no-dashboard"] : [];
    return this.run([process.execPath, "--", SKEIN, ...args, ...quiet], options);
  }

  /** Repeats the command until stdout matches, and returns it. Reported state lags briefly. */
  shows(pattern: RegExp, args: readonly string[]): Promise<string> {
    return until(LIMIT_MS, `skein ${args.join(" ")} shows ${pattern}`, async () => {
      const { out, err } = await this.skein(args);
      if (pattern.test(out)) return out;
      throw new Error(`it shows ${JSON.stringify(out + err)}`);
    });
  }

  /** A nonzero exit code does not reject the promise. */
  run(command: readonly string[], options: RunOptions = {}): Promise<CommandResult> {
    return waitForExit(this.start(command, options), options);
  }

  start(command: readonly string[], { cwd, env, uid }: RunOptions = {}): ChildProcess {
    const [program = "", ...args] = command;
    const { PATH } = process.env;
    return spawn(program, args, {
      cwd: cwd ?? ROOT,
      env: { PATH, HOME: this.home, LANG: "C.UTF-8", ...env },
      stdio: ["ignore", "pipe", "pipe"],
      ...(uid === undefined ? {} : { uid, gid: uid }),
    });
  }

  /** Ends every cluster and deletes everything. Throws when a process is left. */
  async close(): Promise<void> {
    for (const stateDir of this.#stateDirs) {
      if (existsSync(stateDir)) await this.skein(["down", "--purge", "--state-dir", stateDir]);
    }
    const left = processesNaming(this.home);
    for (const pid of left) killProcess(pid, "SIGKILL");
    rmSync(this.home, { recursive: true, force: true });
    if (left.length > 0) throw new Error(`${left.length} processes were left in ${this.home}`);
  }
}

/** Resolves when the process has ended and its output is read. */
export function waitForExit(
  child: ChildProcess,
  { signalOn }: RunOptions = {},
): Promise<CommandResult> {
  let out = "";
  let err = "";
  let signalled = false;
  const checkSignal = (): void => {
    if (signalOn === undefined || signalled || !(out + err).includes(signalOn.text)) return;
    signalled = true;
    child.kill(signalOn.signal);
  };
  child.stdout?.setEncoding("utf8").on("data", (chunk: string) => {
    out += chunk;
    checkSignal();
  });
  child.stderr?.setEncoding("utf8").on("data", (chunk: string) => {
    err += chunk;
    checkSignal();
  });
  return new Promise((resolve, reject) => {
    child.on("error", reject);
    child.on("exit", (code, signal) => {
      // Do not wait for "close": a grandchild may hold the pipes open. The child's own output is
      // already in the pipes, and one turn of the event loop reads it.
      const resolved = (): void => {
        child.stdout?.destroy();
        child.stderr?.destroy();
        resolve({ code, signal, out, err });
      };
      setImmediate(() => setImmediate(resolved));
    });
  });
}

/** Returns the pids of other processes whose command line contains `directory`. */
export function processesNaming(directory: string): number[] {
  return readdirSync("/proc")
    .filter((entry) => /^\d+$/.test(entry) && Number(entry) !== process.pid)
    .map(Number)
    .filter((pid) => readCommandLine(pid).some((arg) => arg.includes(directory)));
}

function readCommandLine(pid: number): readonly string[] {
  try {
    return readFileSync(`/proc/${pid}/cmdline`, "utf8").split("\0");
  } catch {
    return [];
  }
}

/** Occupies a port, as an unrelated program would. */
export function listener(host: string, port: number): Promise<Server> {
  const server = createServer((socket) => socket.destroy());
  return new Promise((resolve, reject) => {
    server.once("error", reject);
    server.listen(port, host, () => resolve(server));
  });
}

export function makeDirectory(...parts: readonly string[]): string {
  const path = join(...parts);
  mkdirSync(path, { recursive: true });
  return path;
}

export function lines(text: string): readonly string[] {
  return text.split("\n").filter((line) => line !== "");
}
