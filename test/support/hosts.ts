/**
 * Emulated hosts on which users try a local cluster. Each has its own network, mounts and pids, so
 * all its processes end with it. Starting one needs root.
 *
 *   "linux"      an ordinary user without a passwd entry
 *   "pi"         the same, on a machine of that name which has neither crun nor nft
 *   "container"  root with Docker's default capabilities, and no writable control groups
 *   "mac"        an ordinary user on what hosts/mac.sh emulates of macOS
 *
 * The container has no seccomp or AppArmor profile. The Mac has one loopback address, the platform
 * name `darwin`, bash as `sh`, a long TMPDIR, and stand-ins for Apple's `ps`, `lsof`, `script` and
 * `stty`. It has no /proc, /dev/shm, `unshare` or `fallocate`. It cannot show BSD's rules for
 * binding ports, Apple's other tools, kqueue, `F_PUNCHHOLE` or `vm_stat`.
 */
import { type ChildProcess, execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { chownSync, mkdtempSync, rmSync } from "node:fs";
import { fileURLToPath } from "node:url";

export type HostKind = "linux" | "pi" | "container" | "mac";

export interface HostCommandOptions {
  /** The default is the home directory. */
  readonly cwd?: string;
  readonly env?: Readonly<Record<string, string>>;
}

export interface HostCommandResult {
  readonly code: number;
  readonly out: string;
  readonly err: string;
}

/** Where a host sees this checkout, read-only. Its real path may be closed to other users. */
export const HOST_CHECKOUT = "/run/host/checkout";

/**
 * A script that copies Skein to ~/checkout and Node.js to ~/node. A task's own network hides /run,
 * so a cluster that has such tasks must run from these.
 */
export const COPY_SKEIN = `set -e
  mkdir ~/checkout
  (cd ${HOST_CHECKOUT} && tar -c --exclude dist/types --exclude '*.map' package.json LICENSE \\
    examples/{hello,leader} packages/*/{package.json,dist} packages/{cli/bin,worker/preload}) |
    tar -x -C ~/checkout
  cp "$(command -v node)" ~`;

const CHECKOUT = fileURLToPath(new URL("../..", import.meta.url));
const BOOT_SCRIPT = fileURLToPath(new URL("hosts/boot.sh", import.meta.url));
const USER_ID = 7501;
const DOCKER_CAPABILITIES =
  "audit_write chown dac_override fowner fsetid kill mknod net_bind_service net_raw " +
  "setfcap setgid setpcap setuid sys_chroot";

export class EmulatedHost {
  readonly kind: HostKind;
  /** It has the same path outside the host. */
  readonly home = mkdtempSync("/tmp/skein-host-");
  /** Also the group id. */
  readonly uid: number;
  readonly #holder: ChildProcess;
  readonly #exited: Promise<unknown>;

  static async start(kind: HostKind): Promise<EmulatedHost> {
    const host = new EmulatedHost(kind);
    const isUp = await new Promise<boolean>((resolve) => {
      host.#holder.stdout?.once("data", () => resolve(true));
      host.#holder.once("close", () => resolve(false));
    });
    if (isUp) return host;
    await host.stop();
    throw new Error(`The ${kind} host did not start`);
  }

  private constructor(kind: HostKind) {
    this.kind = kind;
    this.uid = kind === "container" ? 0 : USER_ID;
    chownSync(this.home, this.uid, this.uid);
    const namespaces = ["--net", "--mount", "--uts", "--pid", "--mount-proc", "--kill-child"];
    const boot = ["sh", BOOT_SCRIPT, kind, CHECKOUT, process.execPath, this.home];
    this.#holder = spawn("unshare", [...namespaces, ...boot], {
      stdio: ["pipe", "pipe", "inherit"],
    });
    this.#exited = once(this.#holder, "exit");
  }

  /** For `nsenter --net=`. */
  get networkNamespace(): string {
    return `/proc/${this.#holder.pid}/ns/net`;
  }

  /** Returns the command line that runs `argv` on this host. `skein` and `node` are on its PATH. */
  wrap(argv: readonly string[], options: HostCommandOptions = {}): [string, ...string[]] {
    const { pid } = this.#holder;
    const pids = `--pid=/proc/${pid}/ns/pid_for_children`;
    const enter = [`--target=${pid}`, "--net", "--mount", "--uts", pids];
    const become =
      this.kind === "container"
        ? ["setpriv", `--bounding-set=-all,+${DOCKER_CAPABILITIES.replaceAll(" ", ",+")}`]
        : [`--setuid=${this.uid}`, `--setgid=${this.uid}`];
    const variables = Object.entries({
      HOME: this.home,
      PATH: `/run/host/bin:${HOST_CHECKOUT}/packages/cli/bin:/usr/local/bin:/usr/bin:/bin`,
      ...(this.kind === "mac" && { TMPDIR: `${this.home}/.folders/${"x".repeat(14)}/T/` }),
      ...options.env,
    }).map((pair) => pair.join("="));
    const env = ["/usr/bin/env", "-i", `--chdir=${options.cwd ?? this.home}`, ...variables];
    return ["nsenter", ...enter, ...become, ...env, ...argv];
  }

  /** Runs a shell script, with an empty standard input. */
  run(script: string, options: HostCommandOptions = {}): Promise<HostCommandResult> {
    const [file, ...args] = this.wrap(["bash", "--norc", "-c", script], options);
    return new Promise((resolve) => {
      const child = execFile(file, args, (_error, out, err) =>
        resolve({ code: child.exitCode ?? -1, out, err }),
      );
      child.stdin?.end();
    });
  }

  /** Returns the output of a script that must succeed. */
  async ok(script: string, options: HostCommandOptions = {}): Promise<string> {
    const { code, out, err } = await this.run(script, options);
    if (code !== 0) throw new Error(`${script} exited with ${code}\n${out}${err}`);
    return out;
  }

  /** Ends all processes of the host, and removes its home directory. */
  async stop(): Promise<void> {
    this.#holder.stdin?.destroy();
    await this.#exited;
    rmSync(this.home, { recursive: true, force: true });
  }
}
