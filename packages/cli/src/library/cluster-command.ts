/** Runs `skein` commands against a temporary cluster, which never outlives this process. */
import { type ChildProcess, execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { isProgressLine } from "../commands/chaos/output/progress-line.ts";

/** The most output that `skein()` collects from one command. */
const LIBRARY_OUTPUT_BYTES_MAX = 64 * 1024 * 1024;

export interface CommandOutput {
  readonly code: number;
  readonly out: string;
  readonly err: string;
}

export interface CommandRunOptions {
  readonly cwd?: string;
  /** Added to the variables of this process. */
  readonly env?: Readonly<Record<string, string>>;
}

export class ClusterCommandRunner {
  readonly #argv: readonly string[];
  readonly #running = new Set<ChildProcess>();
  #watchdog: ChildProcess | undefined;

  /** `argv` are the executable and the flags that select the cluster. */
  constructor(argv: readonly string[]) {
    this.#argv = argv;
  }

  /** Returns the command's stdout. Passes warnings on, and throws its error output if it fails. */
  async output(args: readonly string[], options: CommandRunOptions = {}): Promise<string> {
    const { code, out, err } = await this.attempt(args, options);
    for (const [, warning = ""] of err.matchAll(/^Warning: (.*\n.*)/gm))
      process.emitWarning(warning);
    if (code === 0) return out;
    throw new Error(`skein ${args.join(" ")}: exit ${code}: ${err || out}`);
  }

  attempt(args: readonly string[], { cwd, env }: CommandRunOptions = {}): Promise<CommandOutput> {
    this.#watchdog ??= this.#startWatchdog();
    const [program = "", ...rest] = [...this.#argv, ...args];
    const options = { cwd, env: { ...process.env, ...env }, maxBuffer: LIBRARY_OUTPUT_BYTES_MAX };
    // A chaos run takes minutes. Its progress is passed on at once, and is no part of an error.
    const isChaos = args.find((arg) => !arg.startsWith("-")) === "chaos";
    const isProgress = (line: string): boolean => isChaos && isProgressLine(line);
    return new Promise((resolve) => {
      const child = execFile(program, rest, options, (error, out, notices) => {
        const err = notices
          .split("\n")
          .filter((line) => !isProgress(line))
          .join("\n");
        this.#running.delete(child);
        if (error === null) resolve({ code: 0, out, err });
        else if (typeof error.code === "number") resolve({ code: error.code, out, err });
        else resolve({ code: 1, out, err: error.message });
      });
      this.#running.add(child);
      child.stdin?.end();
      if (!isChaos || !child.stderr) return;
      createInterface(child.stderr).on("line", (line) => {
        if (isProgress(line)) process.stderr.write(`${line}\n`);
      });
    });
  }

  /** The commands that have not ended, such as one that a test gave up on. */
  listRunningPids(): readonly number[] {
    return [...this.#running].flatMap(({ pid }) => pid ?? []);
  }

  /** The cluster was removed, so the watchdog has nothing left to do. */
  async release(): Promise<void> {
    if (!this.#watchdog?.kill()) return;
    this.#watchdog.ref();
    await once(this.#watchdog, "exit");
  }

  /**
   * A shell reads a pipe from this process. The kernel closes the pipe however this process ends,
   * and the shell then removes the cluster. It tries twice: the cluster may still be starting.
   */
  #startWatchdog(): ChildProcess {
    const script = 'read -r _; "$@" || { sleep 3; "$@"; }';
    const args = ["-c", script, "watchdog", ...this.#argv, "down", "--purge"];
    const child = spawn("/bin/sh", args, {
      cwd: "/",
      detached: true,
      stdio: ["pipe", "ignore", "ignore"],
    });
    // If the shell is missing, `skein up` reports that.
    child.on("error", () => undefined);
    child.unref();
    return child;
  }
}
