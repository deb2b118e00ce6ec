/** A server of a compared system, which can be killed and started again. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, openSync, readFileSync } from "node:fs";
import { until } from "../../test/support/wait.ts";

const START_MS_MAX = 60_000;
const LOG_TAIL_CHARACTERS = 2000;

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
      throw new Error(`Cannot start a peer. Its log ends with:\n${tail}`, { cause });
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
