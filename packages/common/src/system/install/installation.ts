/**
 * The directory that `skein install` makes:
 *
 *   run                  starts the worker; the init system runs it again whenever it ends
 *   start                does that in the background, where no init system does
 *   installation.json    where the node's data and socket are
 *   versions/BUILD/      one package each
 *   current, previous    links to versions
 *   trial-BOOT           a link that `run` prefers while an upgrade is not confirmed
 *   units.json           the systemd units as they were last written
 *   upgrade.json         the state of the last upgrade
 *
 * Invariant I1: `current` changes only after the new version was ready. A trial is named after the
 * boot, so a machine that loses power during an upgrade comes back with the version it had.
 */
import { randomUUID } from "node:crypto";
import {
  existsSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  utimesSync,
} from "node:fs";
import { uptime } from "node:os";
import { basename, join } from "node:path";
import * as v from "valibot";
import { type UpgradeState, upgradeStateSchema } from "../../api/machine-info.ts";
import { replaceFile, syncDirectory } from "../fs/replace-file.ts";
import { readProcessArguments } from "../process/process-stat.ts";
import { type SkeinPackage, writePackage } from "./program-package.ts";

/** `run` passes the installation's directory to the worker in this variable. */
export const INSTALLATION_ENV_VARIABLE = "SKEIN_INSTALLATION";
export const BOOT_ID_FILE = "/proc/sys/kernel/random/boot_id";

const settingsSchema = v.object({
  schema: v.literal(1),
  dataDir: v.string(),
  socket: v.string(),
  /** Extra options for skein-worker. */
  options: v.array(v.string()),
  /** The path of the systemd unit, if one was written. */
  unit: v.optional(v.string()),
});
export type InstallSettings = v.InferOutput<typeof settingsSchema>;

type LinkName = "current" | "previous" | "trial";

export class Installation {
  readonly directory: string;
  readonly runFile: string;
  /** Holds the pid of the worker that `run` started last. */
  readonly pidFile: string;
  /** Holds the same pid once that worker serves. */
  readonly readyFile: string;

  constructor(directory: string) {
    this.directory = directory;
    this.runFile = join(directory, "run");
    this.pidFile = join(directory, "worker.pid");
    this.readyFile = join(directory, "worker.ready");
  }

  /** Returns undefined if this user has no installation here. */
  settings(): InstallSettings | undefined {
    return this.#read("installation.json", settingsSchema);
  }

  writeSettings(settings: InstallSettings): void {
    replaceFile(join(this.directory, "installation.json"), JSON.stringify(settings));
  }

  upgrade(): UpgradeState | undefined {
    return this.#read("upgrade.json", upgradeStateSchema);
  }

  writeUpgrade(state: UpgradeState): void {
    replaceFile(join(this.directory, "upgrade.json"), JSON.stringify(state));
  }

  /** The pid of the worker, if it runs. */
  worker(): number | undefined {
    try {
      const pid = Number(readFileSync(this.pidFile, "utf8"));
      const args = readProcessArguments(pid);
      return args.includes(this.readyFile) || args.includes(this.runFile) ? pid : undefined;
    } catch {
      return undefined;
    }
  }

  /** The pid of the worker, if it runs and is ready. */
  readyWorker(): number | undefined {
    const pid = this.worker();
    return this.#read(basename(this.readyFile), v.number()) === pid ? pid : undefined;
  }

  versionPath(build: string): string {
    return join(this.directory, "versions", build);
  }

  async add(program: SkeinPackage): Promise<void> {
    const path = this.versionPath(program.build);
    if (existsSync(path)) return;
    const partial = this.versionPath(`partial-${randomUUID()}`);
    try {
      await writePackage(program, partial);
      renameSync(partial, path);
    } finally {
      rmSync(partial, { recursive: true, force: true });
    }
    syncDirectory(this.versionPath(""));
  }

  linked(name: LinkName): string | undefined {
    const path = this.#linkPath(name);
    return existsSync(path) ? basename(readlinkSync(path)) : undefined;
  }

  link(name: LinkName, build: string): void {
    const temporary = join(this.directory, "link.new");
    rmSync(temporary, { force: true });
    symlinkSync(join("versions", build), temporary);
    renameSync(temporary, this.#linkPath(name));
    syncDirectory(this.directory);
    utimesSync(this.versionPath(build), new Date(), new Date());
  }

  endTrials(): void {
    for (const name of readdirSync(this.directory)) {
      if (name.startsWith("trial-")) rmSync(join(this.directory, name));
    }
  }

  /**
   * Deletes old versions. Versions used since boot stay, because tasks that they started still load
   * a preload script from them.
   */
  prune(): void {
    const bootMs = Date.now() - uptime() * 1000;
    const retained = [this.linked("current"), this.linked("previous")];
    for (const build of readdirSync(this.versionPath(""))) {
      const path = this.versionPath(build);
      if (retained.includes(build) || statSync(path).mtimeMs > bootMs) continue;
      // `add` takes a directory with a build's name for complete.
      const partial = this.versionPath(`partial-${randomUUID()}`);
      renameSync(path, partial);
      rmSync(partial, { recursive: true });
    }
  }

  #linkPath(name: LinkName): string {
    if (name !== "trial") return join(this.directory, name);
    return join(this.directory, `trial-${readFileSync(BOOT_ID_FILE, "utf8").trim()}`);
  }

  #read<T>(name: string, schema: v.GenericSchema<T>): T | undefined {
    try {
      return v.parse(schema, JSON.parse(readFileSync(join(this.directory, name), "utf8")));
    } catch {
      return undefined;
    }
  }
}
