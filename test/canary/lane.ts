/**
 * A lane is a copy of the sources in which one bug at a time is planted, checked for ("hunted") and
 * removed. It shares the repository's third-party dependencies but has its own workspace packages.
 */
import { execFile, spawn } from "node:child_process";
import { cpSync, mkdirSync, mkdtempSync, readdirSync, symlinkSync } from "node:fs";
import { readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { readProcessStat } from "@skein/common/system/process/process-stat";
import { bundle } from "../support/bundle.ts";
import { orderSeeds } from "./first-seeds.ts";
import { applyEdit, type Catch, type Hunt, type PlantedBug } from "./planted-bug.ts";
import { listShortRunFlags } from "./v8-flags.ts";

const ROOT = process.cwd();
const COPIED = ["packages", "scripts", "test", "package.json", "tsconfig.base.json"];
const LEFT_OUT = ["node_modules", "dist"];
const POLL_MS = 1000;
/** A check counts as hung once its wall time is this many times its CPU time limit. */
const IDLE_TIMES_MAX = 10;

export class Lane {
  readonly #directory: string;
  readonly #cpuMsMax: number;
  readonly #flags = listShortRunFlags();

  /** `cpuMsMax` limits the CPU time of each hunt. Wall time may be much longer. */
  constructor(cpuMsMax: number) {
    this.#cpuMsMax = cpuMsMax;
    this.#directory = mkdtempSync(join(tmpdir(), "skein-planted-"));
    for (const name of COPIED) {
      const filter = (from: string): boolean => !LEFT_OUT.includes(from.split("/").at(-1) ?? "");
      cpSync(join(ROOT, name), join(this.#directory, name), { recursive: true, filter });
    }
    this.#linkDependencies();
  }

  /** Plants the bug and runs the check that should catch it. Always restores the sources. */
  async hunt(bug: PlantedBug, firstSeed?: number): Promise<Catch> {
    const originals = new Map<string, string>();
    try {
      const misfit = await this.#plant(bug, originals);
      return misfit === undefined ? await this.run(bug.hunt, firstSeed) : broken(misfit);
    } finally {
      for (const [path, text] of originals) await writeFile(path, text);
    }
  }

  /** Builds the real programs, with the bug if one is given. Returns the root of that checkout. */
  async build(bug?: PlantedBug): Promise<string> {
    const misfit = bug && (await this.#plant(bug, new Map()));
    if (misfit !== undefined) throw new Error(misfit);
    const build = ["--import", "tsx", "scripts/build.ts"];
    await promisify(execFile)(process.execPath, build, { cwd: this.#directory });
    return this.#directory;
  }

  /** Returns the edit that does not fit the sources, if there is one. */
  async #plant(bug: PlantedBug, originals: Map<string, string>): Promise<string | undefined> {
    for (const edit of bug.edits) {
      const path = join(this.#directory, edit.file);
      const text = await readFile(path, "utf8");
      if (!originals.has(path)) originals.set(path, text);
      const edited = applyEdit(text, edit);
      if (!edited.ok) return edited.error;
      await writeFile(path, edited.value);
    }
    return undefined;
  }

  async run(hunt: Hunt, firstSeed?: number): Promise<Catch> {
    const tests = hunt.kind === "tests" ? hunt.files : [];
    const [program = "", ...files] = await bundle({
      root: this.#directory,
      sources: [`test/canary/hunts/${hunt.kind.replace(" ", "-")}.ts`, ...tests],
      directory: "dist",
      hasSourceMaps: false,
    });
    const args = hunt.kind === "tests" ? files : orderSeeds(hunt.seeds, firstSeed).map(String);
    return this.#start([...this.#flags, program, ...args]);
  }

  #start(script: readonly string[]): Promise<Catch> {
    return new Promise((resolve) => {
      const child = spawn(process.execPath, script, { cwd: this.#directory });
      child.stdin.end();
      let output = "";
      let errors = "";
      child.stdout.setEncoding("utf8").on("data", (text: string) => (output += text));
      child.stderr.setEncoding("utf8").on("data", (text: string) => (errors += text));
      const since = performance.now();
      const timer = setInterval(() => {
        const isIdle = performance.now() - since > IDLE_TIMES_MAX * this.#cpuMsMax;
        if (isIdle || cpuMs(child.pid) > this.#cpuMsMax) child.kill("SIGKILL");
      }, POLL_MS);
      child.on("close", (code, signal) => {
        clearInterval(timer);
        resolve(lastLine(output) ?? broken(`exit ${code ?? signal}: ${errors.slice(-2000)}`));
      });
    });
  }

  remove(): Promise<void> {
    return rm(this.#directory, { recursive: true, force: true });
  }

  #linkDependencies(): void {
    const modules = join(this.#directory, "node_modules");
    mkdirSync(join(modules, "@skein"), { recursive: true });
    for (const name of readdirSync(join(ROOT, "node_modules"))) {
      if (name === "@skein") continue;
      symlinkSync(join(ROOT, "node_modules", name), join(modules, name));
    }
    for (const name of readdirSync(join(this.#directory, "packages"))) {
      symlinkSync(join(this.#directory, "packages", name), join(modules, "@skein", name));
    }
  }
}

/** The CPU time that the process has used so far. */
function cpuMs(pid: number | undefined): number {
  return pid === undefined ? 0 : (readProcessStat(pid)?.ownCpuMs ?? 0);
}

function lastLine(output: string): Catch | undefined {
  const line = output.trimEnd().split("\n").at(-1) ?? "";
  // The cast is safe because hunts/report.ts prints a `Catch` as JSON.
  return line.startsWith("{") ? (JSON.parse(line) as Catch) : undefined;
}

function broken(message: string): Catch {
  return { kind: "broken", message };
}
