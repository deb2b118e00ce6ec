/**
 * The control groups of a simulated server. Its node creates its own below them, so a copy of the
 * server shares none with the original, and a power cut can remove them all.
 */
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmdirSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { findCgroupDirectory } from "@skein/common/system/process/cgroups";
import { until } from "./wait.ts";

const DEADLINE_MS = 120_000;
/** Four times the default, as in Skein's systemd unit. */
const CPU_SHARES = 4096;
const ENTER = 'for group in $0; do echo $$ >"$group/cgroup.procs"; done; exec "$@"';

export class ServerCgroups {
  readonly #directories: string[] = [];

  constructor(name: string) {
    const parents = (["", "cpu", "memory", "pids"] as const).map((kind) =>
      findCgroupDirectory(kind),
    );
    for (const parent of new Set(parents.filter((path) => path !== undefined))) {
      const directory = join(parent, name);
      try {
        mkdirSync(directory);
      } catch {
        continue; // The hierarchy is read-only, so the node creates no group there either.
      }
      this.#directories.push(directory);
      const shares = join(directory, "cpu.shares");
      if (existsSync(shares)) writeFileSync(shares, String(CPU_SHARES));
    }
  }

  /** The command prefix that runs a program in the groups. */
  get enter(): readonly string[] {
    return ["sh", "-ec", ENTER, this.#directories.join(" ")];
  }

  /** Runs `work` while no process of the groups runs. Needs cgroup version 2. */
  async freezeDuring(work: () => Promise<unknown>): Promise<void> {
    const group = this.#directories.find((path) => existsSync(join(path, "cgroup.freeze")));
    if (group === undefined) throw new Error("cannot freeze a server without cgroup version 2");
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
