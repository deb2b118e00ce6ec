/**
 * The control groups of a simulated server. Its systemd sees the one of version 2 as the root, so a
 * copy of the server shares no group with the original, and a power cut can remove them all.
 */
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmdirSync,
  writeFileSync,
} from "node:fs";
import { basename, join } from "node:path";
import { must } from "@skein/common/assert";
import { findCgroupDirectory } from "@skein/common/system/process/cgroups";
import { until } from "./wait.ts";

const DEADLINE_MS = 120_000;
/** Four times the default, as in Skein's systemd unit. */
const CPU_SHARES = 4096;
const ENTER = 'for group in $0; do echo $$ >"$group/cgroup.procs"; done; exec "$@"';

export class ServerCgroups {
  readonly #directories: string[] = [];
  readonly #unified: string;

  constructor(name: string) {
    const unified = must(
      findCgroupDirectory(""),
      "cgroup version 2, which a server's systemd needs",
    );
    this.#unified = join(unified, name);
    for (const parent of new Set([unified, findCgroupDirectory("cpu") ?? unified])) {
      const directory = join(parent, name);
      mkdirSync(directory);
      this.#directories.push(directory);
      const shares = join(directory, "cpu.shares");
      if (existsSync(shares)) writeFileSync(shares, String(CPU_SHARES));
    }
  }

  /** The command prefix that runs a program in the groups. */
  get enter(): readonly string[] {
    return ["sh", "-ec", ENTER, this.#directories.join(" ")];
  }

  /** The same once systemd runs, which keeps its root group empty. */
  get enterBesideSystemd(): readonly string[] {
    const groups = this.#directories.map((path) =>
      path === this.#unified ? join(path, "init.scope") : path,
    );
    return ["sh", "-ec", ENTER, groups.join(" ")];
  }

  /** Returns the reader of the number of processes that the limit has killed. */
  limitMemory(bytes: number): () => number {
    const legacy = findCgroupDirectory("memory");
    const isUnified = existsSync(join(this.#unified, "memory.max"));
    const group = isUnified
      ? this.#unified
      : join(must(legacy, "a memory controller"), basename(this.#unified));
    if (!isUnified) {
      mkdirSync(group);
      this.#directories.push(group);
      // Services inherit the group from systemd.
      const init = join(this.#unified, "init.scope/cgroup.procs");
      const pids = existsSync(init) ? readFileSync(init, "utf8").trim().split("\n") : [];
      for (const pid of pids) writeFileSync(join(group, "cgroup.procs"), pid);
    }

    writeFileSync(join(group, isUnified ? "memory.max" : "memory.limit_in_bytes"), String(bytes));
    const events = join(group, isUnified ? "memory.events" : "memory.oom_control");
    return () => Number(/^oom_kill (\d+)/m.exec(readFileSync(events, "utf8"))?.[1]);
  }

  /** Version 1 counts TCP buffers apart from other memory. Call after `limitMemory`. */
  limitSocketMemory(bytes: number): void {
    for (const directory of this.#directories) {
      const limit = join(directory, "memory.kmem.tcp.limit_in_bytes");
      if (existsSync(limit)) writeFileSync(limit, String(bytes));
    }
  }

  /** Runs `work` while no process of the groups runs. */
  async freezeDuring(work: () => Promise<unknown>): Promise<void> {
    const group = this.#unified;
    writeFileSync(join(group, "cgroup.freeze"), "1");
    try {
      await until(DEADLINE_MS, "the server is frozen", () =>
        readFileSync(join(group, "cgroup.events"), "utf8").includes("frozen 1"),
      );
      await work();
    } finally {
      writeFileSync(join(group, "cgroup.freeze"), "0");
    }
  }

  /** Waits until the last process of the groups has ended. */
  async remove(): Promise<void> {
    for (const directory of this.#directories) {
      await until(DEADLINE_MS, `${directory} is empty`, () => removeTree(directory));
    }
  }
}

function removeTree(directory: string): true {
  for (const entry of readdirSync(directory, { withFileTypes: true })) {
    if (entry.isDirectory()) removeTree(join(directory, entry.name));
  }
  rmdirSync(directory);
  return true;
}
