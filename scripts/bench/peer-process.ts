/** A server, which can be killed and started again. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, mkdtempSync, openSync, readFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { until } from "../../test/support/wait.ts";

const START_MS_MAX = 60_000;
const LOG_TAIL_CHARACTERS = 2000;

/** Where a server runs. */
export interface PeerHost {
  readonly address: string;
  /** Empty at first. It goes with the benchmark's temporary directory. */
  readonly directory: string;
  run(argv: readonly string[]): PeerProcess;
}

export function createLoopbackHost(): PeerHost {
  const directory = mkdtempSync(join(tmpdir(), "peer-"));
  const log = join(directory, "log");
  return { address: "127.0.0.1", directory, run: (argv) => new PeerProcess(argv, log) };
}

export class PeerProcess {
  readonly #argv: readonly string[];
  readonly #log: string;
  #child: ChildProcess;

  constructor(argv: readonly string[], log: string) {
    this.#argv = argv;
    this.#log = log;
    this.#child = this.#spawn();
  }

  get pid(): number | undefined {
    return this.#child.pid;
  }

  /** Polls until `isReady` resolves. A failure includes the end of the server's log. */
  async waitUntil(isReady: () => Promise<unknown>): Promise<void> {
    try {
      await until(START_MS_MAX, "the server is ready", () => this.#hasExited() || isReady());
      if (this.#hasExited()) throw new Error("the server exited");
    } catch (cause) {
      const tail = readFileSync(this.#log, "utf8").slice(-LOG_TAIL_CHARACTERS);
      throw new Error(`Cannot start a server. Its log ends with:\n${tail}`, { cause });
    }
  }

  kill(): void {
    this.#child.kill("SIGKILL");
  }

  /** Call after the server was killed. */
  async restart(): Promise<void> {
    await this.waitForExit();
    this.#child = this.#spawn();
  }

  async stop(): Promise<void> {
    this.kill();
    await this.waitForExit();
  }

  async waitForExit(): Promise<void> {
    if (!this.#hasExited()) await once(this.#child, "exit");
  }

  #hasExited(): boolean {
    return this.#child.exitCode !== null || this.#child.signalCode !== null;
  }

  #spawn(): ChildProcess {
    const [program = "", ...args] = this.#argv;
    const log = openSync(this.#log, "a");
    const child = spawn(program, args, { stdio: ["ignore", log, log] });
    closeSync(log);
    return child;
  }
}
