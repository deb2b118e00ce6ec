/**
 * A server without Docker and with systemd as process 1, on which root can run a plain
 * `skein install`. It has its own processes, control groups, boot ID, /run and /dev, which last for
 * one boot. Its disk holds /var, /mnt, /srv, and its changes to the machine's /usr and /etc.
 *
 * It boots the machine's own systemd in new namespaces, with journald and D-Bus, and really runs
 * `systemctl reboot` and `poweroff`. That needs root, cgroup v2, and Debian's `systemd` and `dbus`.
 * A power cut takes its link down and then ends its processes, so no peer sees a connection close.
 * The checkout, /home, /opt and /root are the machine's and read-only. The temporary directory is
 * the machine's and writable. /sys and /proc/sys are read-only, apart from its network and its
 * control groups.
 *
 * Servers share the machine's kernel, clock and uptime. They have no logind, networkd, udev or
 * disks in /dev, and cannot set the clock or load modules. Where the machine's controllers are in
 * cgroup v1, they have the freezer but no limits. `npm run test:systemd` covers limits and the
 * nodes of ordinary users.
 */
import { type ChildProcess, execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { promisify } from "node:util";
import type { ManagerStatusResponse } from "@skein/common/api/status-response";
import type { BridgedHosts } from "../hosts/network.ts";
import { requestApi } from "./api-client.ts";
import { ServerCgroups } from "./server-cgroups.ts";
import { DirectoryDisk, type ServerDisk } from "./server-disk.ts";
import { BOOTED, DROP_CAPABILITIES, listInitCommand, STARTUP_DIRECTORY } from "./server-init.ts";
import { until, within } from "./wait.ts";

const exec = promisify(execFile);
const DEADLINE_MS = 120_000;
/** A long test keeps only the end of a server's output. */
const LOG_LENGTH_MAX = 4_000_000;
const ENV = { PATH: `/usr/local/bin:${process.env["PATH"]}`, HOME: "/run" };
/** In a namespace, reboot(2) ends process 1 as if by these signals. */
const HALT_SIGNALS = { reboot: "SIGHUP", poweroff: "SIGINT" } as const;

/** What lasts from a boot to the next power cut. */
interface Boot {
  readonly unshare: ChildProcess;
  readonly cgroups: ServerCgroups;
  readonly closed: Promise<unknown>;
  isComplete: boolean;
}

export class Server {
  readonly name: string;
  /** Its number among the hosts. */
  readonly at: number;
  /** The messages of the journal, over all boots. */
  log = "";
  readonly #hosts: BridgedHosts;
  readonly #disk: ServerDisk;
  #boot: Boot | undefined;

  /** Boots host `at`, from an empty disk unless one is given. */
  constructor(
    name: string,
    hosts: BridgedHosts,
    at: number,
    disk: ServerDisk = new DirectoryDisk(),
  ) {
    this.name = name;
    this.at = at;
    this.#hosts = hosts;
    this.#disk = disk;
    this.#startInit();
  }

  get address(): string {
    return this.#hosts.address(this.at);
  }

  get isOn(): boolean {
    return this.#boot !== undefined;
  }

  /** Runs a shell command on this server, and returns its stdout and stderr. */
  async sh(line: string): Promise<string> {
    const { unshare, cgroups } = await this.#waitForBoot();
    const namespaces = ["--mount", "--uts", "--ipc", "--net", "--cgroup"];
    const processes = `--pid=/proc/${unshare.pid}/ns/pid_for_children`;
    const nsenter = ["nsenter", `--target=${unshare.pid}`, ...namespaces, processes];
    const prefix = [...cgroups.enterBesideSystemd, ...nsenter, ...DROP_CAPABILITIES];
    const [program = "", ...args] = [...prefix, "sh", "-ec", line];
    const { stdout, stderr } = await exec(program, args, { env: ENV }).catch((error) => {
      error.message = `${this.name}: ${line}\n${error.stdout}${error.stderr}`;
      throw error;
    });
    return stdout + stderr;
  }

  /** The path of the node's API socket, for a client outside the server. */
  get socket(): string {
    // Before that, the path would lead to the real machine's socket.
    if (!this.#boot?.isComplete) throw new Error(`${this.name} has not booted`);
    return `/proc/${this.#boot.unshare.pid}/root/run/skein/skein.sock`;
  }

  /** Reads from the node's API. Polls use it, because it starts no process. */
  async get<T>(path: string): Promise<T> {
    const response = await requestApi(this.socket, `GET ${path}`, { timeoutMs: DEADLINE_MS });
    if (response.status !== 200) throw new Error(`${this.name}: ${path}: ${response.message}`);
    return response.body as T;
  }

  readStatus(): Promise<ManagerStatusResponse> {
    return this.get("/skein/v1/status");
  }

  /** It covers what starts from now on, until the next boot. */
  async limitMemory(bytes: number): Promise<() => number> {
    return (await this.#waitForBoot()).cgroups.limitMemory(bytes);
  }

  /** Runs a shell command now, and at every later boot before the node starts. */
  async addStartupCommand(line: string): Promise<void> {
    await this.sh(line);
    const script = join(this.#disk.path, "root", STARTUP_DIRECTORY, String(Date.now()));
    writeFileSync(script, `#!/bin/sh -e\n${line}`, { mode: 0o755, flush: true });
  }

  /** Starts the unit that `skein install` wrote, unless it runs already. */
  async startNode(): Promise<void> {
    await this.sh("systemctl start skein");
    await this.waitForNode();
  }

  async waitForNode(): Promise<void> {
    await until(DEADLINE_MS, `the node of ${this.name} serves`, () => this.get("/version"));
  }

  /** Tasks keep running. */
  async stopNode(): Promise<void> {
    await this.sh("systemctl stop skein");
  }

  /** Kills the node and its tasks. They stay away until `startNode` or the next boot. */
  async crash(): Promise<void> {
    await this.sh(`cd /sys/fs/cgroup/system.slice
      for unit in skein.service skein-tasks.scope; do echo 1 >$unit/cgroup.kill; done
      systemctl stop skein`);
  }

  /**
   * The link goes down first, so no peer sees a connection close. Only a `LoopDisk` loses the
   * writes that were not synced.
   */
  cutPower(): Promise<void> {
    return this.#switchOff(() => this.#disk.cut());
  }

  async #switchOff(beforeKill = () => {}): Promise<void> {
    const boot = this.#boot;
    if (boot === undefined) return;
    this.#boot = undefined;
    try {
      await this.#hosts.setCable(this.at, "down");
      beforeKill();
    } finally {
      boot.unshare.kill("SIGKILL");
      await boot.closed;
      await boot.cgroups.remove();
    }
    await this.#disk.remount();
  }

  /** Runs `systemctl poweroff`, and waits until the server is off. */
  shutDown(): Promise<void> {
    return this.#halt("poweroff");
  }

  async #halt(verb: keyof typeof HALT_SIGNALS): Promise<void> {
    const { unshare, closed } = await this.#waitForBoot();
    // The shutdown may end the command itself.
    const output = await this.sh(`systemctl ${verb}`).catch(String);
    await within(DEADLINE_MS, `${this.name} halts: ${output}`, closed);
    await this.#switchOff();
    if (unshare.signalCode !== HALT_SIGNALS[verb]) {
      throw new Error(
        `systemd of ${this.name} ended with ${unshare.signalCode ?? unshare.exitCode}`,
      );
    }
  }

  /** Switches the server on. It does not wait for the node. */
  async boot(): Promise<void> {
    if (this.isOn) throw new Error(`${this.name} is on`);
    await this.#hosts.reset(this.at);
    this.#startInit();
    await this.#waitForBoot();
  }

  async reboot(): Promise<void> {
    await this.#halt("reboot");
    await this.boot();
  }

  /** Boots host `at` from a snapshot of this server's disk. A running server pauses meanwhile. */
  async copyTo(at: number): Promise<Server> {
    const disk = new DirectoryDisk();
    const copy = () => exec("cp", ["--archive", `${this.#disk.path}/.`, disk.path]);
    try {
      await (this.#boot?.cgroups.freezeDuring(copy) ?? copy());
    } catch (error) {
      await disk.remove();
      throw error;
    }
    return new Server(this.name, this.#hosts, at, disk);
  }

  /** Ends every process of the server, and deletes its disk. The hosts must still exist. */
  async remove(): Promise<void> {
    try {
      await this.cutPower();
    } finally {
      await this.#disk.remove();
    }
  }

  /** Before that, a command would change the real machine. */
  async #waitForBoot(): Promise<Boot> {
    const boot = this.#boot;
    if (boot === undefined) throw new Error(`${this.name} is off`);
    const hasEnded = () => (boot.unshare.exitCode ?? boot.unshare.signalCode) !== null;
    await until(DEADLINE_MS, `${this.name} has booted`, () => boot.isComplete || hasEnded());
    if (hasEnded()) throw new Error(`${this.name} has halted:\n${this.log.slice(-1000)}`);
    return boot;
  }

  #startInit(): void {
    const cgroups = new ServerCgroups(this.#disk.name);
    const prefix = [...cgroups.enter, ...this.#hosts.inside(this.at), ...this.#disk.enter];
    const init = listInitCommand(this.name, this.#hosts.address(254));
    const [program = "", ...args] = [...prefix, ...init];
    const child = spawn(program, args, { env: ENV, detached: true });
    const boot = { unshare: child, cgroups, closed: once(child, "close"), isComplete: false };
    this.#boot = boot;
    for (const stream of [child.stdout, child.stderr]) {
      createInterface(stream).on("line", (line) => {
        boot.isComplete ||= line === BOOTED;
        this.log += `${line}\n`;
        if (this.log.length > 2 * LOG_LENGTH_MAX) this.log = this.log.slice(-LOG_LENGTH_MAX);
      });
    }
  }
}
