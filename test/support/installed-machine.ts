/** A machine that `skein install` sets up in a directory, with this class as its init system. */
import { type ChildProcess, execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { chmodSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { Installation } from "@skein/common/system/install/installation";
import { until } from "./wait.ts";

/** A part of 127.0.0.0/8 derived from the pid, so that parallel runs do not collide. */
const CORNER = `127.${100 + (process.pid % 90)}.${Math.floor(process.pid / 90) % 250}`;

export class InstalledMachine {
  readonly prefix = mkdtempSync(join(tmpdir(), "skein-i-"));
  readonly installation = new Installation(join(this.prefix, "lib/skein"));
  readonly address: string;
  /** The arguments for `skein install`. */
  readonly flags: string;
  /** Further variables for its commands and its node. */
  readonly env: Record<string, string> = {};
  log = "";
  #worker: ChildProcess | undefined;

  constructor(at: number) {
    chmodSync(this.prefix, 0o755);
    this.address = `${CORNER}.${200 + at}`;
    const places = `--prefix ${this.prefix} --state-dir ${this.prefix}/data`;
    this.flags = `${places} --no-service -- --name host-${at}`;
  }

  /** Runs a shell command on this machine, and returns its stdout and stderr. */
  async sh(line: string): Promise<string> {
    const { prefix } = this;
    const PATH = `${prefix}/bin:${process.env["PATH"]}`;
    const env = { PATH, HOME: prefix, TMPDIR: prefix, ...this.env };
    const { stdout, stderr } = await promisify(execFile)("sh", ["-c", line], { env, cwd: prefix });
    return stdout + stderr;
  }

  /** Like `sh`, for a command that must fail. */
  shFails(line: string): Promise<string> {
    return this.sh(`! ${line}`);
  }

  async start(): Promise<void> {
    this.#spawn();
    await until(60_000, "the worker serves", () => this.installation.readyWorker());
  }

  /** Kills the worker without restarting it. Use this only on a machine that is in no cluster. */
  async stop(): Promise<void> {
    const worker = this.#worker;
    this.#worker = undefined;
    if (worker?.kill("SIGKILL") === true) await once(worker, "exit");
  }

  async remove(): Promise<void> {
    if (this.#worker !== undefined) await this.sh("skein swarm leave --force || true");
    await this.stop();
    rmSync(this.prefix, { recursive: true, force: true });
  }

  #spawn(): void {
    // An init system also gives each service a session, and with it a share of the CPU.
    const worker = spawn(this.installation.runFile, {
      stdio: ["ignore", "pipe", "pipe"],
      detached: true,
      env: { ...process.env, ...this.env },
    });
    this.#worker = worker;
    for (const stream of [worker.stdout, worker.stderr]) {
      stream.on("data", (chunk) => {
        this.log += chunk;
      });
    }
    worker.once("exit", () => this.#worker === worker && this.#spawn());
  }
}
