/** Records each job of the long tier as it ends, so that an interrupted run can continue. */
import { spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import type { JobOutcome } from "./run-job.ts";

export interface Progress {
  readonly outcomes: readonly JobOutcome[];
  /** Wall time, up to the end of the last job. */
  readonly seconds: number;
}

export const NO_PROGRESS: Progress = { outcomes: [], seconds: 0 };

/** Each command line has its own, so that one shard does not replace the journal of another. */
export function getJournalFile(args: readonly string[]): string {
  const digest = createHash("sha256").update(JSON.stringify(args)).digest("hex");
  return `dist/long-tier-${digest.slice(0, 8)}.json`;
}

/** The commit that the checkout holds. Undefined if files differ from it, or without git. */
export function findCleanCommit(cwd = "."): string | undefined {
  const git = (...args: string[]) => spawnSync("git", args, { cwd, encoding: "utf8" });
  const head = git("rev-parse", "--short=12", "HEAD");
  if (head.status !== 0 || git("status", "--porcelain").stdout !== "") return undefined;
  return head.stdout.trim();
}

/** A run continues only one with the same key: the same code, Node.js and settings. */
export function formatRunKey(commit: string, env: NodeJS.ProcessEnv): string {
  const settings = Object.entries(env).filter(([name]) => /^(SKEIN_|SEED$)/.test(name));
  return JSON.stringify([commit, process.version, settings.sort()]);
}

export class Journal {
  /** What interrupted runs have done. Their failures count, too. */
  readonly earlier: Progress;
  readonly #file: string;
  readonly #key: string;

  constructor(file: string, key: string) {
    this.#file = file;
    this.#key = key;
    const saved = existsSync(file) ? JSON.parse(readFileSync(file, "utf8")) : undefined;
    this.earlier = saved?.key === key ? saved.progress : NO_PROGRESS;
  }

  /** Leaves out the jobs that this machine could not run: the next run may have their tools. */
  save({ outcomes, seconds }: Progress): void {
    const progress = { outcomes: outcomes.filter(({ skipped }) => skipped === undefined), seconds };
    const temporary = `${this.#file}.new`;
    mkdirSync(dirname(this.#file), { recursive: true });
    writeFileSync(temporary, JSON.stringify({ key: this.#key, progress }), { flush: true });
    renameSync(temporary, this.#file);
  }

  /** The next run starts from the beginning. */
  finish(): void {
    rmSync(this.#file, { force: true });
  }
}
