/** Runs many seeds of one simulator in several processes, and prints failures and a summary. */
import { type ChildProcess, fork } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { join } from "node:path";
import {
  describeCounts,
  type SeedReport,
  sumCounts,
  sumExcuses,
  zeros,
} from "../../test/sim/report.ts";
import { bundle } from "../../test/support/bundle.ts";
import type { SimulationKind } from "./kinds.ts";
import type { FromWorker, ToWorker } from "./worker.ts";

type Report = Omit<SeedReport, "trace">;

export interface BatchOptions {
  readonly kind: SimulationKind;
  readonly start: number;
  readonly seeds: number;
}

/** With at least this many seeds, every kind of fault must have occurred. */
const SEEDS_FOR_COUNTS = 24;
const PROGRESS_EVERY = 100;
const WORKER = "scripts/sim/worker.ts";

export class Batch {
  readonly #options: BatchOptions;
  readonly #reports: Report[] = [];
  readonly #failed: number[] = [];
  #next: number;
  #stopped = false;
  /** A worker ended before its work did. */
  #lost = false;
  #working = 0;

  constructor(options: BatchOptions) {
    this.#options = options;
    this.#next = options.start;
  }

  /** On an interrupt, finishes the seeds in progress and prints the summary. */
  async run(jobs: number): Promise<void> {
    for (const name of ["SIGINT", "SIGTERM"] as const) {
      process.on(name, () => {
        this.#stopped = true;
      });
    }
    mkdirSync("dist", { recursive: true });
    const directory = mkdtempSync(join("dist", "sim-"));
    process.once("exit", () => rmSync(directory, { recursive: true, force: true }));
    const [program = ""] = await bundle({ root: process.cwd(), sources: [WORKER], directory });
    for (let job = 0; job < jobs; job += 1) this.#startWorker(program);
  }

  #startWorker(program: string): void {
    this.#working += 1;
    // In its own process group, the worker does not get the terminal's interrupt.
    const worker = fork(program, [this.#options.kind], { detached: true, execArgv: [] });
    worker.on("message", (message) => {
      // The cast is safe: worker.ts sends nothing else.
      this.#take(message as FromWorker);
      this.#give(worker);
    });
    worker.on("exit", (code) => {
      if (code !== 0) this.#lost = true;
      this.#working -= 1;
      if (this.#working === 0) this.#end();
    });
    this.#give(worker);
  }

  #give(worker: ChildProcess): void {
    const { start, seeds } = this.#options;
    if (this.#stopped || this.#next >= start + seeds) {
      worker.disconnect();
      return;
    }
    const order: ToWorker = { seed: this.#next };
    this.#next += 1;
    worker.send(order);
  }

  #take(message: FromWorker): void {
    if (message.kind === "ok") this.#reports.push(message.report);
    else {
      const { seed, error } = message;
      this.#failed.push(seed);
      console.log(`seed ${seed}: ${error}\nagain: ${again(this.#options.kind, seed)}`);
    }
    if (this.#ran % PROGRESS_EVERY === 0) {
      console.log(`${this.#ran} seeds, ${this.#failed.length} failed`);
    }
  }

  get #ran(): number {
    return this.#reports.length + this.#failed.length;
  }

  #end(): void {
    const { kind, start } = this.#options;
    const failed = this.#failed.toSorted((a, b) => a - b);
    const counts = sumCounts(this.#reports);
    const missing = this.#ran < SEEDS_FOR_COUNTS ? [] : zeros(counts);
    const range = `${start} to ${start + this.#ran - 1}`;
    console.log(`${kind}: seeds ${range}: ${describeReports(this.#reports)}`);
    if (failed.length > 0) console.log(`failed: ${failed.join(" ")}`);
    if (missing.length > 0) console.log(`never happened: ${missing.join(", ")}`);
    if (this.#lost) console.log("a process ended in the middle of its work");
    const isOk = failed.length === 0 && missing.length === 0 && !this.#lost;
    process.exitCode = isOk ? 0 : 1;
  }
}

export function again(kind: SimulationKind, seed: number): string {
  return `npm run sim -- --kind ${kind} --seed ${seed}`;
}

export function describeReports(reports: readonly Report[]): string {
  const seconds = Math.round(total(reports, ({ virtualMs }) => virtualMs) / 1000);
  const events = total(reports, (report) => report.events);
  const operations = total(reports, (report) => report.operations);
  const head = `${seconds} virtual seconds, ${events} events, ${operations} operations`;
  const excuses = describeCounts(sumExcuses(reports));
  const tail = excuses === "" ? "" : `; excuses: ${excuses}`;
  return `${head}; ${describeCounts(sumCounts(reports))}${tail}`;
}

function total(reports: readonly Report[], of: (report: Report) => number): number {
  return reports.reduce((sum, report) => sum + of(report), 0);
}
