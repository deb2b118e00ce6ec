/**
 * A server without Docker, on which root can run a plain `skein install`. It has its own processes,
 * control groups, boot ID, /run and /dev/shm, which last for one boot. Its disk holds
 * /var/lib, /var/cache and its changes to /usr. It shares all other files.
 */
import { type ChildProcess, execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, writeFileSync } from "node:fs";
import { constants } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import type { ManagerStatusResponse } from "@skein/common/api/status-response";
import { BOOT_ID_FILE, Installation } from "@skein/common/system/install/installation";
import type { BridgedHosts } from "../hosts/network.ts";
import { requestApi } from "./api-client.ts";
import { ServerCgroups } from "./server-cgroups.ts";
import { DirectoryDisk, type ServerDisk } from "./server-disk.ts";
import { until } from "./wait.ts";

const exec = promisify(execFile);
const { runFile, pidFile } = new Installation("/usr/local/lib/skein");
const DEADLINE_MS = 120_000;
/** A long test keeps only the end of a server's output. */
const LOG_LENGTH_MAX = 4_000_000;
const SIGUSR2_BIT = 1n << BigInt(constants.signals.SIGUSR2 - 1);
const ENV = { PATH: `/usr/local/bin:${process.env["PATH"]}`, HOME: "/run" };
/** The node runs while this file exists. It holds the node's environment. */
const ENABLED = "/var/lib/enabled";
/** Process 1. It restarts the node, as systemd would. */
const INIT = `set -e
hostname "$0"
[ -e upper ] || first=yes
mkdir -p upper work lib cache
mount -t overlay -o lowerdir=/usr,upperdir=upper,workdir=work overlay /usr
mount --bind lib /var/lib
mount --bind cache /var/cache
mount -t tmpfs tmpfs /run
mount -t tmpfs tmpfs /dev/shm
cat /proc/sys/kernel/random/uuid >/run/boot_id
mount --bind /run/boot_id ${BOOT_ID_FILE}
if [ "$first" ]; then
  rm -f /usr/bin/dockerd /usr/sbin/dockerd /usr/local/bin/dockerd /usr/local/bin/skein
  rm -rf /usr/local/lib/skein
fi
for script in startup/*; do [ ! -e "$script" ] || sh -e "$script"; done
echo booted
set +e
while :; do
  [ -e ${ENABLED} -a ! -e /run/shutdown ] && (set -a; . ${ENABLED}; exec ${runFile})
  sleep 0.5
done`;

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
  /** The output of the node, over all boots. */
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
    const boot = this.#boot;
    if (boot === undefined) throw new Error(`${this.name} is off`);
    // Before that, the command would change the real machine.
    await until(DEADLINE_MS, `${this.name} has booted`, () => boot.isComplete);
    const { pid } = boot.unshare;
    const enter = [`--target=${pid}`, "--mount", "--uts", "--net"];
    const nsenter = ["nsenter", ...enter, `--pid=/proc/${pid}/ns/pid_for_children`];
    const [program = "", ...args] = [...boot.cgroups.enter, ...nsenter, "sh", "-ec", line];
    const { stdout, stderr } = await exec(program, args, { env: ENV }).catch((error) => {
      error.message = `${this.name}: ${line}\n${error.stdout}${error.stderr}`;
      throw error;
    });
    return stdout + stderr;
  }

  /** Reads from the node's API. Polls use it, because it starts no process. */
  async get<T>(path: string): Promise<T> {
    // Before that, the path would lead to the real machine's socket.
    if (!this.#boot?.isComplete) throw new Error(`${this.name} has not booted`);
    const socket = `/proc/${this.#boot.unshare.pid}/root/run/skein/skein.sock`;
    const response = await requestApi(socket, `GET ${path}`, { timeoutMs: DEADLINE_MS });
    if (response.status !== 200) throw new Error(`${this.name}: ${path}: ${response.message}`);
    return response.body as T;
  }

  readStatus(): Promise<ManagerStatusResponse> {
    return this.get("/skein/v1/status");
  }

  /** Runs a shell command now, and at every later boot before the node starts. */
  async addStartupCommand(line: string): Promise<void> {
    await this.sh(line);
    const directory = join(this.#disk.path, "startup");
    mkdirSync(directory, { recursive: true });
    writeFileSync(join(directory, String(Date.now())), line, { flush: true });
  }

  /** Starts the installed node, now and at every boot. `env` is a line such as `A=1 B=2`. */
  async startNode(env = ""): Promise<void> {
    const enable = `sync ${ENABLED}.new; mv ${ENABLED}.new ${ENABLED}; sync /var/lib`;
    await this.sh(`cat >${ENABLED}.new <<'END'\n${env}\nEND\n${enable}`);
    await this.waitForNode();
  }

  async waitForNode(): Promise<void> {
    await until(DEADLINE_MS, `the node of ${this.name} serves`, () => this.get("/version"));
  }

  /** Tasks keep running, as they do under systemd. */
  async stopNode(): Promise<void> {
    const pid = (await this.sh(`cat ${pidFile}`)).trim();
    await this.sh(`rm ${ENABLED}; kill ${pid}`);
    await until(DEADLINE_MS, "the node ends", () => this.sh(`test ! -e /proc/${pid}`));
  }

  /** Kills every process in the server's namespace but its init, tasks included. */
  async crash(): Promise<void> {
    await this.sh(`rm ${ENABLED}; kill -9 -1`);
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

  /** Tells the node that the machine shuts down, waits for it, ends the rest, and switches off. */
  async shutDown(): Promise<void> {
    await this.waitForNode();
    const pid = (await this.sh(`touch /run/shutdown; cat ${pidFile}`)).trim();
    // Releases up to 0.5.0 have no handler for the shutdown signal.
    const caught = BigInt(`0x${(await this.sh(`ps -o caught= ${pid}`)).trim()}`);
    await this.sh(`kill -${(caught & SIGUSR2_BIT) === 0n ? "TERM" : "USR2"} ${pid}`);
    await until(DEADLINE_MS, "the node ends", () => this.sh(`test ! -e /proc/${pid}`));
    await this.sh("kill -TERM -1 || true; sleep 0.2; kill -KILL -1 || true; sleep 0.1");
    await this.#switchOff();
  }

  /** Switches the server on. It does not wait for the node. */
  async boot(): Promise<void> {
    if (this.isOn) throw new Error(`${this.name} is on`);
    await this.#hosts.reset(this.at);
    this.#startInit();
    await this.sh("true");
  }

  async reboot(): Promise<void> {
    await this.shutDown();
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

  #startInit(): void {
    const cgroups = new ServerCgroups(this.#disk.name);
    const unshare = "unshare --mount --uts --pid --mount-proc --kill-child".split(" ");
    const prefix = [
      ...cgroups.enter,
      ...this.#hosts.inside(this.at),
      ...this.#disk.enter,
      ...unshare,
    ];
    const [program = "", ...args] = [...prefix, "sh", "-c", INIT, this.name];
    const child = spawn(program, args, { env: ENV, detached: true });
    const boot = { unshare: child, cgroups, closed: once(child, "close"), isComplete: false };
    this.#boot = boot;
    for (const stream of [child.stdout, child.stderr]) {
      stream.on("data", (chunk) => {
        boot.isComplete ||= /^booted$/m.test(String(chunk));
        this.log += chunk;
        if (this.log.length > 2 * LOG_LENGTH_MAX) this.log = this.log.slice(-LOG_LENGTH_MAX);
      });
    }
  }
}
