/** A control group whose processes share a part of one core. Needs root, and cgroup v1 or v2. */
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmdirSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { BENCH_CGROUP } from "./isolation.ts";

const V1 = "/sys/fs/cgroup/cpu";
const V2 = "/sys/fs/cgroup";
const PERIOD_US = 100_000;

export class CpuQuota {
  readonly #isV1 = existsSync(join(V1, "cpu.cfs_quota_us"));
  readonly #directory: string;

  /** `suffix` tells the groups of one benchmark apart. */
  constructor(suffix = "") {
    this.#directory = join(this.#isV1 ? V1 : V2, `${BENCH_CGROUP}${suffix}`);
    try {
      mkdirSync(this.#directory);
      // In v2, a group whose children have controllers cannot hold processes itself.
      mkdirSync(join(this.#directory, "cluster"));
      this.set(undefined);
    } catch (error) {
      this.remove();
      const remedy = "run it as root, with the cpu controller of cgroups";
      throw new Error(`Cannot limit the CPU: ${String(error)}: ${remedy}`, { cause: error });
    }
  }

  /** The prefix for a command that runs in the group. */
  get prefix(): readonly string[] {
    const procs = join(this.#directory, "cluster", "cgroup.procs");
    return ["sh", "-c", 'echo $$ > "$0" && exec "$@"', procs];
  }

  add(pid: number): void {
    this.#write("cluster/cgroup.procs", pid);
  }

  /** With a quota the group gets a high weight, so that other load does not take its share. */
  set(percent: number | undefined): void {
    const quotaUs = percent === undefined ? undefined : (PERIOD_US * percent) / 100;
    const weight = percent === undefined ? 1 : 20;
    if (this.#isV1) {
      this.#write("cpu.cfs_period_us", PERIOD_US);
      this.#write("cpu.cfs_quota_us", quotaUs ?? -1);
      this.#write("cpu.shares", 1024 * weight);
    } else {
      this.#write("cpu.max", `${quotaUs ?? "max"} ${PERIOD_US}`);
      this.#write("cpu.weight", 100 * weight);
    }
  }

  /** The number of periods so far in which the group used up its quota. */
  throttledPeriods(): number {
    const stat = readFileSync(join(this.#directory, "cpu.stat"), "utf8");
    return Number(/^nr_throttled (\d+)/m.exec(stat)?.[1]);
  }

  /** Call after the group's processes have ended. */
  remove(): void {
    if (existsSync(this.#directory)) removeGroup(this.#directory);
  }

  #write(file: string, value: string | number): void {
    writeFileSync(join(this.#directory, file), String(value));
  }
}

function removeGroup(directory: string): void {
  for (const entry of readdirSync(directory, { withFileTypes: true })) {
    if (entry.isDirectory()) removeGroup(join(directory, entry.name));
  }
  rmdirSync(directory);
}
