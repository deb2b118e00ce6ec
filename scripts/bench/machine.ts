/**
 * A machine for one member of a cluster, whatever the system. It has its own network, mount and pid
 * namespaces and control groups, so a fault is the same for every system.
 */
import { mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { must } from "@skein/common/assert";
import { killProcess } from "@skein/common/system/process/kill";
import { listChildPids } from "@skein/common/system/process/process-stat";
import type { BridgedHosts } from "../../test/hosts/network.ts";
import { ServerCgroups } from "../../test/support/server-cgroups.ts";
import { BENCH_CGROUP } from "./isolation.ts";
import { type PeerHost, PeerProcess } from "./peer-process.ts";
import { readProc } from "./usage.ts";

/** The shell stays as the namespace's first process, which has to reap orphans. */
const INIT = `set -e
  mount -n -t tmpfs tmpfs /run
  mount -n -t tmpfs tmpfs /dev/shm
  mkdir -p "$0/cache" /var/cache/skein
  mount -n --bind "$0/cache" /var/cache/skein
  "$@"
  exit`;
const NAMESPACES = ["unshare", "--mount", "--pid", "--mount-proc", "--kill-child"];

export type MachineFault = "killed" | "silent";

export class BenchMachine implements PeerHost {
  readonly address: string;
  readonly directory = mkdtempSync(join(tmpdir(), "m-"));
  /** The number of its host. */
  readonly at: number;
  readonly #hosts: BridgedHosts;
  readonly #cgroups: ServerCgroups;
  #process: PeerProcess | undefined;

  constructor(hosts: BridgedHosts, at: number) {
    this.address = hosts.address(at);
    this.#hosts = hosts;
    this.at = at;
    this.#cgroups = new ServerCgroups(`${BENCH_CGROUP}-${at}`);
  }

  /** The prefix for a command that shares only the machine's network. */
  get inNetwork(): readonly string[] {
    return this.#hosts.inside(this.at);
  }

  /** Call before `run`. */
  limitMemory(bytes: number, socketBytes: number): void {
    this.#cgroups.limitMemory(bytes);
    this.#cgroups.limitSocketMemory(socketBytes);
  }

  /** Starts the machine's one server, now and after every `reboot`. */
  run(argv: readonly string[]): PeerProcess {
    const inside = [...this.#cgroups.enter, ...this.inNetwork, ...NAMESPACES];
    const log = join(this.directory, "log");
    this.#process = new PeerProcess([...inside, "sh", "-c", INIT, this.directory, ...argv], log);
    return this.#process;
  }

  /**
   * Kills every process, including tasks. A silent machine loses its link first, so its kernel can
   * send no FIN, RST or ARP reply. Resolves when the fault has begun.
   */
  async fail(fault: MachineFault): Promise<void> {
    if (fault === "silent") await this.#hosts.setCable(this.at, "down");
    const { pid } = must(this.#process, "a server");
    const init = Number.parseInt(readProc(`${pid}/task/${pid}/children`), 10);
    if (Number.isNaN(init)) this.#process?.kill();
    else killProcess(init, "SIGKILL");
  }

  /** The server and all that it has started, without the machine's own first process. */
  listProcesses(): readonly number[] {
    const below = (pid: number): number[] => listChildPids(pid).flatMap((id) => [id, ...below(id)]);
    return below(must(this.#process?.pid, "a server")).slice(1);
  }

  /** Call after `fail`. No socket or firewall rule remains. */
  async reboot(): Promise<void> {
    await this.#process?.waitForExit();
    await this.#hosts.reset(this.at);
    await this.#process?.restart();
  }

  async remove(): Promise<void> {
    if (this.#process !== undefined) await this.fail("killed");
    await this.#process?.waitForExit();
    await this.#cgroups.remove();
  }
}
