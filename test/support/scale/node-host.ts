/** Starts and queries a process that hosts nodes (host-main.ts). */
import { type ChildProcess, fork } from "node:child_process";
import { once } from "node:events";
import { bundle } from "../bundle.ts";
import { REPOSITORY } from "../local-cluster.ts";
import { within } from "../wait.ts";
import type { HostCounts, HostRequest } from "./protocol.ts";

const RESPONSE_LIMIT_MS = 60_000;

/** Returns the path of the hosts' program. */
export async function buildNodeHost(): Promise<string> {
  const sources = ["test/support/scale/host-main.ts"];
  const options = { root: REPOSITORY, sources, directory: "dist/scale", hasSourceMaps: false };
  const [program = ""] = await bundle(options);
  return program;
}

export class NodeHost {
  readonly #child: ChildProcess;
  readonly #exit: Promise<unknown>;

  constructor(program: string) {
    this.#child = fork(program, { execArgv: [], stdio: ["ignore", "ignore", "inherit", "ipc"] });
    this.#exit = once(this.#child, "exit");
  }

  get pid(): number | undefined {
    return this.#child.pid;
  }

  send(request: HostRequest): void {
    // `count` reports a host that has exited.
    this.#child.send(request, () => undefined);
  }

  async count(): Promise<HostCounts> {
    this.send({ kind: "count" });
    const exited = this.#exit.then(() => Promise.reject(new Error("a host of nodes has exited")));
    const response = Promise.race([once(this.#child, "message"), exited]);
    const [counts] = await within(RESPONSE_LIMIT_MS, "a host of nodes responds", response);
    return counts;
  }

  async kill(): Promise<void> {
    this.#child.kill("SIGKILL");
    await this.#exit;
  }
}
