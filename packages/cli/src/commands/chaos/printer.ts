/** All output of a run: its progress, the table or JSON, the JUnit report and the evidence. */
import { writeFileSync } from "node:fs";
import { BugError } from "@skein/common/assert";
import { errorMessage } from "@skein/common/error-message";
import { formatList } from "@skein/dashboard/model/format";
import { removeColours } from "../../output/terminal.ts";
import type { TimedText } from "../evidence/format.ts";
import { describeEvidence, readEvidenceMask, saveEvidence, savePage } from "../evidence/save.ts";
import { CommandError, findLocalCluster, print, printJson, printNotice } from "../shared/target.ts";
import type { ChaosFlags } from "./flags.ts";
import type { WriteLedger } from "./ledger.ts";
import { formatPage } from "./output/html.ts";
import { formatJunit } from "./output/junit.ts";
import { type FaultSpan, RunProgress } from "./output/progress.ts";
import { maskRecord, type RunRecord, recordStep } from "./output/record.ts";
import { type Fault, formatFault } from "./plan.ts";
import {
  formatSummary,
  isTrial,
  listWarnings,
  type ObservedRun,
  type Step,
  summarizeRun,
} from "./report.ts";
import type { ChaosRun } from "./rounds.ts";
import { buildRow, formatHeader, formatStep, type RowFormat } from "./rows.ts";

type Ending = Pick<RunRecord, "verdict" | "headline" | "ending">;

export class RunPrinter {
  readonly progress: RunProgress;
  readonly #name: string;
  readonly #flags: ChaosFlags;
  readonly #signal: AbortSignal;
  readonly #startedAt = Date.now();
  readonly #origin = performance.now();
  readonly #lines: string[] = [];
  readonly #warnings: string[] = [];
  readonly #rows: { readonly step: Step; readonly repeat: string }[] = [];
  /** Undefined until the app has worked without a fault. */
  #started: { readonly run: ChaosRun; readonly format: RowFormat } | undefined;
  #ending = describeError("The run has not finished.");

  constructor(name: string, flags: ChaosFlags, signal: AbortSignal) {
    this.#name = name;
    this.#flags = flags;
    this.#signal = signal;
    this.progress = new RunProgress(process.stderr, flags.json === true);
    signal.addEventListener("abort", () => this.progress.stop());
  }

  /** Writes the JUnit report however `test` ends. */
  async follow(test: () => Promise<void>): Promise<void> {
    try {
      // This proves the path. It also keeps a killed run from leaving an earlier run's pass.
      await this.#writeJunit();
      await test().catch(async (error) => {
        await this.#endWithError(error);
        throw error;
      });
      await this.#writeJunit();
    } finally {
      this.progress.stop();
    }
  }

  readonly warn = (warning: string): void => {
    this.#warnings.push(warning);
    this.progress.clear();
    printNotice(`Warning: ${warning}`);
  };

  printStart(run: ChaosRun, faults: readonly Fault[]): void {
    const { probe, flags, tolerance } = run;
    const format = { faults, tolerance };
    this.#started = { run, format };
    const writes = probe.ledger && describeWrites(probe.ledger);
    const proofs = [...probe.pages.map(({ url }) => url), probe.check ?? [], writes ?? []].flat();
    this.#log([`${this.#name} works without a fault: ${proofs.join(", ")}`]);
    if (flags.seed !== undefined) this.#announce(`The faults are drawn from --seed ${flags.seed}`);
    this.#log([formatHeader(format)]);
  }

  printStep(step: Step, repeat: string): void {
    this.#log(formatStep(step, this.#getStarted().format, repeat));
    this.#rows.push({ step, repeat });
  }

  /** Returns whether the run has passed. */
  async printEnd(observed: ObservedRun, unaffected: readonly string[]): Promise<boolean> {
    const summary = summarizeRun(observed);
    const lines = formatSummary(observed);
    const lastWarnings = listWarnings(this.#name, observed);
    const warnings = [...this.#warnings, ...lastWarnings];
    this.#ending = {
      verdict: summary.passed ? "passed" : "failed",
      headline: lines.at(-1) ?? "",
      ending: [...warnings.map((text) => `Warning: ${text}`), ...lines.filter(Boolean)],
    };

    const lost = (summary.writes?.lost ?? []).map((id) => `Lost: ${id}`);
    const evidence = summary.passed ? undefined : await this.#keepEvidence([...lines, ...lost]);
    const page = await this.#keepPage(evidence);
    this.progress.stop();
    for (const warning of lastWarnings) this.warn(warning);
    this.#log(lines);

    const { isAppTested: _isAppTested, counts: _counts, ...totals } = summary;
    const faults = this.#rows.map(({ step, repeat }) => buildRow(step, observed.tolerance, repeat));
    const report = { ...totals, seed: observed.seed, faults, unaffected, warnings };
    if (this.#flags.json) printJson({ ...report, evidence, page });
    return summary.passed;
  }

  async #endWithError(error: unknown): Promise<void> {
    const { aborted } = this.#signal;
    const message = aborted ? "The run was interrupted." : errorMessage(error);
    this.#ending = describeError(message);
    if (this.#started && !aborted) await this.#keepPage(await this.#keepEvidence([message]));
    // The run's own error matters more.
    await this.#writeJunit().catch((failure) => this.warn(errorMessage(failure)));
  }

  /** Prints the directory, and returns it. */
  async #keepEvidence(ending: readonly string[]): Promise<string | undefined> {
    const { stateDir } = this.#getStarted().run;
    this.progress.note("saving the logs");
    const reason = removeColours([...this.#lines, ...ending].join("\n"));
    const faults = listFaultLines(this.progress.spans);
    const saved = await saveEvidence({ stateDir, name: `chaos-${this.#name}`, reason, faults });
    this.#announce(describeEvidence(saved));
    return saved.ok ? saved.value : undefined;
  }

  /** Prints its path, and returns it. A run that has passed saves nothing else. */
  async #keepPage(evidence: string | undefined): Promise<string | undefined> {
    const { slowMs } = this.#getStarted().run;
    const trials = this.#rows.map(({ step }) => step).filter(isTrial);
    const lost = new Set(trials.flatMap(({ writes }) => writes?.lost ?? []));
    const reads = trials.flatMap((trial) => trial.reads ?? []);
    const page = formatPage(await this.#buildRecord(), {
      origin: this.#origin,
      samples: this.progress.listSamples(slowMs),
      spans: this.progress.spans,
      slowMs,
      lost,
      staleReads: reads.filter(({ missing }) => missing.some((id) => !lost.has(id))),
    });
    const saved = savePage(`chaos-${this.#name}`, page, evidence);
    this.#announce(
      saved.ok ? `Report: ${saved.value}` : `The report was not saved: ${saved.error}`,
    );
    return saved.ok ? saved.value : undefined;
  }

  async #writeJunit(): Promise<void> {
    const { junit } = this.#flags;
    if (junit === undefined) return;
    const text = formatJunit(await this.#buildRecord());
    try {
      writeFileSync(junit, text);
    } catch (error) {
      throw new CommandError(
        `Cannot write the JUnit report: ${errorMessage(error)}\n` +
          "Give --junit a file in a directory that exists, and that you may write to.",
      );
    }
  }

  /** Reports are passed on, so they are masked like the evidence. */
  async #buildRecord(): Promise<RunRecord> {
    const record = {
      name: this.#name,
      startedAt: this.#startedAt,
      durationMs: Date.now() - this.#startedAt,
      rows: this.#rows.map(({ step, repeat }) =>
        recordStep(step, this.#getStarted().format, repeat),
      ),
      ...this.#ending,
    };
    const cluster = findLocalCluster(this.#flags);
    return cluster ? maskRecord(record, await readEvidenceMask(cluster.stateDir)) : record;
  }

  #getStarted() {
    if (this.#started === undefined) throw new BugError("the run has not started");
    return this.#started;
  }

  #log(lines: readonly string[]): void {
    this.#lines.push(...lines);
    this.progress.clear();
    if (!this.#flags.json) for (const line of lines) print(line);
  }

  /** A run that ends with an error prints no JSON, so these lines are printed in any case. */
  #announce(line: string): void {
    this.#log([line]);
    if (this.#flags.json) printNotice(line);
  }
}

function describeWrites({ acknowledged, writePlan }: WriteLedger): string {
  const replicas = writePlan.routes.flatMap(({ replica }) => replica ?? []);
  const through = replicas.length > 0 ? `, sent to ${formatList(replicas)}` : "";
  return `it has stored ${acknowledged.length} writes${through}`;
}

function describeError(message: string): Ending {
  return { verdict: "error", headline: message.split("\n", 1).join(""), ending: [message] };
}

function listFaultLines(spans: readonly FaultSpan[]): readonly TimedText[] {
  const toDate = (at: number): number => Math.round(Date.now() - performance.now() + at);
  const ends = new Set(spans.flatMap(({ endedAt }) => endedAt ?? []));
  return [
    ...spans.map(({ fault, startedAt }) => ({
      at: toDate(startedAt),
      text: `${formatFault(fault)} ${fault.target}`,
    })),
    ...[...ends].map((at) => ({ at: toDate(at), text: "all faults have ended" })),
  ];
}
