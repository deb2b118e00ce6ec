/** Uses the app as its users would: by visits to its pages, or by the user's own commands. */
import type { WriteLedger } from "./ledger.ts";
import type { Sample } from "./outcome.ts";
import type { RunProgress } from "./output/progress.ts";
import { findPageError, type Page } from "./page.ts";
import { runUserCommand } from "./user-command.ts";
import { createVisitor, visit } from "./visit.ts";

/** 20 requests a second, as `skein load` sends. */
const PAUSE_MS = 50;
/** The next write begins beside one that takes longer. Otherwise a fault could see only one. */
const WRITE_PATIENCE_MS = 1000;

export interface Probe {
  readonly pages: readonly Page[];
  readonly check: string | undefined;
  readonly ledger: WriteLedger | undefined;
  readonly progress: RunProgress;
}

type Attempt = (signal: AbortSignal) => Promise<string | undefined>;

/** Probes while `observe` runs. Requests overlap, but runs of a check do not. */
export async function withProbe<T>(
  { pages, check, ledger, progress }: Probe,
  observe: (samples: readonly Sample[]) => Promise<T>,
): Promise<T> {
  const samples: Sample[] = [];
  const open = new Map<Sample, AbortController>();
  const record = async (isWrite: boolean, attempt: Attempt, url?: string): Promise<void> => {
    const sample: Sample = { startedAt: performance.now(), isWrite, url };
    const controller = new AbortController();
    samples.push(sample);
    open.set(sample, controller);
    sample.error = await attempt(controller.signal);
    sample.endedAt = performance.now();
    open.delete(sample);
  };
  const isBusy = (isWrite: boolean, patienceMs: number): boolean =>
    [...open.keys()].some(
      (sample) => sample.isWrite === isWrite && performance.now() - sample.startedAt < patienceMs,
    );
  const timer = setInterval(() => {
    for (const page of pages) void record(false, (end) => request(page, end), page.url.href);
    if (check && !isBusy(false, Infinity)) void record(false, (end) => runCheck(check, end));
    if (ledger && !isBusy(true, WRITE_PATIENCE_MS)) void record(true, (end) => ledger.write(end));
  }, PAUSE_MS);

  const stopWatching = progress.watch(samples);
  try {
    return await observe(samples);
  } finally {
    clearInterval(timer);
    stopWatching();
    for (const controller of open.values()) controller.abort();
  }
}

async function request(page: Page, signal: AbortSignal): Promise<string | undefined> {
  const last = await visit(page.url, createVisitor(signal));
  return last.ok ? findPageError(page, last.value) : last.error;
}

async function runCheck(command: string, signal: AbortSignal): Promise<string | undefined> {
  const result = await runUserCommand(command, signal);
  return result.ok ? undefined : `the check ${result.error}`;
}
