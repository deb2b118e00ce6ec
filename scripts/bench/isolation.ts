/**
 * Runs a program so that it leaves nothing behind, however it ends. It gets its own temporary
 * directory and process group, and as root its own pid, mount and network namespaces.
 */
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { chmodSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { createInterface } from "node:readline";
import { findCgroupDirectory } from "@skein/common/system/process/cgroups";
import { killProcessGroup } from "@skein/common/system/process/kill";
import { until } from "../../test/support/wait.ts";

/** The prefix of the cgroups that an isolated program may create. They are removed afterwards. */
export const BENCH_CGROUP = process.env["SKEIN_BENCH_CGROUP"] ?? `skein-bench-${process.pid}`;

const CLEANUP_MS_MAX = 30_000;
/** The shell stays as the namespace's first process, which has to reap orphans. */
const INIT = `set -e
  ip link set lo up
  mkdir -p /run/netns
  mount -n -t tmpfs tmpfs /run/netns
  "$@"
  exit`;
const NAMESPACES = ["--net", "--pid", "--mount-proc", "--kill-child", "sh", "-c", INIT, "init"];

export interface IsolatedRun {
  readonly argv: readonly string[];
  readonly onLine: (line: string) => void;
  /** Closes the program's stdin, which asks it to stop. It is killed `graceMs` later. */
  readonly signal: AbortSignal;
  readonly graceMs: number;
}

export function canUseNamespaces(): boolean {
  return spawnSync("unshare", [...NAMESPACES, "true"]).status === 0;
}

/** Resolves to whether the program exited with 0. */
export async function runIsolated({
  argv,
  onLine,
  signal,
  graceMs,
}: IsolatedRun): Promise<boolean> {
  if (signal.aborted) return false;
  // The name is short, because the path of a unix socket is limited.
  const directory = mkdtempSync(join(tmpdir(), "skein-"));
  chmodSync(directory, 0o1777);
  const cgroup = `bench-${basename(directory)}`;
  // With extra certificates, every start of Node.js parses all root certificates.
  const own = { TMPDIR: directory, SKEIN_BENCH_CGROUP: cgroup, NODE_EXTRA_CA_CERTS: undefined };
  const [program = "", ...args] = canUseNamespaces() ? ["unshare", ...NAMESPACES, ...argv] : argv;
  const env = { ...process.env, ...own };
  const child = spawn(program, args, { env, detached: true, stdio: ["pipe", "pipe", "inherit"] });
  const kill = (): boolean => killProcessGroup(child.pid, "SIGKILL");
  let timer: NodeJS.Timeout | undefined;
  const stop = (): void => {
    child.stdin.destroy();
    timer = setTimeout(kill, graceMs);
  };
  signal.addEventListener("abort", stop);
  createInterface({ input: child.stdout }).on("line", onLine);
  child.on("exit", kill);
  try {
    const [code] = await once(child, "close");
    return code === 0;
  } finally {
    clearTimeout(timer);
    signal.removeEventListener("abort", stop);
    await until(CLEANUP_MS_MAX, `${directory} and the cgroup ${cgroup} are removed`, () => {
      rmSync(directory, { recursive: true, force: true });
      return removeCgroup(cgroup);
    });
  }
}

/** cgroup v2 has one hierarchy, and v1 has one for each controller. */
function removeCgroup(name: string): boolean {
  const script = `for group in /sys/fs/cgroup/"$0"* /sys/fs/cgroup/*/"$0"* "$1/$0"*; do
    [ ! -d "$group" ] || find "$group" -depth -type d -delete || exit
  done`;
  const own = findCgroupDirectory("memory") ?? findCgroupDirectory("") ?? "/sys/fs/cgroup";
  return spawnSync("sh", ["-c", script, name, own]).status === 0;
}
