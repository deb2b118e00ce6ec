/**
 * Checks passwords one at a time on a thread of their own, so that hashing delays no other request.
 * The thread runs only while there is work for it.
 */
import { Worker } from "node:worker_threads";
import type { Clock, Timer } from "@skein/common/io/clock";
import type { Log } from "@skein/common/io/log";

/** Checks that wait or run. Each takes up to a few seconds. */
const PASSWORD_CHECKS_MAX = 64;
/** Those of one client address, so that a client that guesses leaves room for others. */
const CLIENT_PASSWORD_CHECKS_MAX = 8;
/** A check that has not begun by then is given up. */
const PASSWORD_WAIT_MS = 10_000;
/** An idle thread ends after this long, and returns its memory. */
const PASSWORD_THREAD_IDLE_MS = 30_000;

export interface PasswordCheck {
  /** One character per byte. */
  readonly password: string;
  readonly hash: string;
}

/** `busy`: the password was not checked. */
export type PasswordResult = "match" | "mismatch" | "busy";

export interface PasswordChecker {
  check(check: PasswordCheck, client: string): Promise<PasswordResult>;
  shut(): void;
}

interface Job {
  readonly check: PasswordCheck;
  readonly client: string;
  readonly queuedAt: number;
  readonly resolve: (result: PasswordResult) => void;
}

export class PasswordThread implements PasswordChecker {
  readonly #deps: { readonly clock: Clock; readonly log: Log };
  readonly #program: URL | undefined;
  /** The first one is running. */
  readonly #jobs: Job[] = [];
  #thread: Worker | undefined;
  #idle: Timer | undefined;

  /** Without `program`, the thread's bundle is beside that of this code. */
  constructor(deps: { readonly clock: Clock; readonly log: Log }, program?: URL) {
    this.#deps = deps;
    this.#program = program;
  }

  check(check: PasswordCheck, client: string): Promise<PasswordResult> {
    const own = this.#jobs.filter((job) => job.client === client);
    if (this.#jobs.length >= PASSWORD_CHECKS_MAX || own.length >= CLIENT_PASSWORD_CHECKS_MAX) {
      return Promise.resolve("busy");
    }
    return new Promise((resolve) => {
      this.#jobs.push({ check, client, queuedAt: this.#deps.clock.now(), resolve });
      if (this.#jobs.length === 1) this.#next();
    });
  }

  shut(): void {
    this.#idle?.cancel();
    void this.#thread?.terminate();
    this.#thread = undefined;
    for (const job of this.#jobs.splice(0)) job.resolve("busy");
  }

  #next(): void {
    const { clock } = this.#deps;
    const [job] = this.#jobs;
    this.#idle?.cancel();
    if (job === undefined) this.#idle = clock.after(PASSWORD_THREAD_IDLE_MS, () => this.shut());
    else if (clock.now() - job.queuedAt > PASSWORD_WAIT_MS) this.#finish("busy");
    else this.#send(job.check);
  }

  #finish(result: PasswordResult): void {
    this.#jobs.shift()?.resolve(result);
    this.#next();
  }

  #send(check: PasswordCheck): void {
    try {
      this.#thread ??= this.#start();
      // oxlint-disable-next-line unicorn/require-post-message-target-origin
      this.#thread.postMessage(check);
    } catch (error) {
      this.#failed(error);
    }
  }

  #start(): Worker {
    const thread = new Worker(this.#program ?? new URL("./password-thread.mjs", import.meta.url));
    thread.on("message", (isMatch: boolean) => {
      if (this.#thread === thread) this.#finish(isMatch ? "match" : "mismatch");
    });
    thread.on("error", (error) => {
      if (this.#thread === thread) this.#failed(error);
    });
    return thread;
  }

  #failed(error: unknown): void {
    this.#deps.log.write("warn", "cannot check passwords", { error });
    this.shut();
  }
}
