/** Uses the app as its users would: by visits to its pages, or by the user's own commands. */
import type { WriteLedger } from "./ledger.ts";
import type { Sample } from "./outcome.ts";
import type { RunProgress } from "./output/progress.ts";
import { findPageError, type Page } from "./page.ts";
import type { PlannedFault } from "./plan.ts";
import { hasBalancedRoute, mayReplicaFail, type Route } from "./routes.ts";
import { runUserCommand } from "./user-command.ts";
import { createVisitor, visit } from "./visit.ts";

/** 20 requests a second, as `skein load` sends. */
const PAUSE_MS = 50;
/** The next write begins beside one that takes longer. Otherwise a fault could see only one. */
const WRITE_PATIENCE_MS = 1000;
/** Between two writes to one replica, if the balanced URL gets the full rate. */
const REPLICA_PAUSE_MS = 250;
/** Between two lists of one replica during a fault. */
const READ_PAUSE_MS = 1000;
/** A slow list gets this many times its duration as a pause, or it would cause the outage. */
const READ_PAUSE_FACTOR = 5;

export interface Probe {
  readonly pages: readonly Page[];
  readonly check: string | undefined;
  /** The `$SKEIN_ADDRESS` of the check. */
  readonly address: string | undefined;
  readonly ledger: WriteLedger | undefined;
  readonly progress: RunProgress;
}

type Attempt = (signal: AbortSignal, sample: Sample) => Promise<string | undefined>;

/** Probes while `observe` runs. */
export async function withProbe<T>(
  probe: Probe,
  observe: (session: ProbeSession) => Promise<T>,
): Promise<T> {
  const session = new ProbeSession(probe);
  const timer = setInterval(() => session.tick(), PAUSE_MS);
  const stopWatching = probe.progress.watch(session.samples);
  try {
    return await observe(session);
  } finally {
    clearInterval(timer);
    stopWatching();
    session.abort();
  }
}

/** Gives each route its turn. One that hangs never delays another. */
class Rotation {
  readonly #latest = new Map<Route, { readonly startedAt: number; isOpen: boolean }>();

  /** Starts `run` for the route that has waited longest, if any is due. */
  startNext(
    routes: readonly Route[],
    pace: { readonly pauseMs: number; readonly patienceMs: number },
    run: (route: Route) => Promise<void>,
  ): void {
    const now = performance.now();
    const getStart = (route: Route) => this.#latest.get(route)?.startedAt ?? -Number.MAX_VALUE;
    const isDue = (route: Route): boolean =>
      now - getStart(route) >= (this.#latest.get(route)?.isOpen ? pace.patienceMs : pace.pauseMs);
    const [route] = routes.filter(isDue).sort((a, b) => getStart(a) - getStart(b));
    if (route === undefined) return;

    const latest = { startedAt: now, isOpen: true };
    this.#latest.set(route, latest);
    void run(route).then(() => {
      latest.isOpen = false;
    });
  }
}

/** Requests overlap, but runs of a check do not. */
export class ProbeSession {
  readonly samples: Sample[] = [];
  readonly #probe: Probe;
  readonly #open = new Set<Sample>();
  readonly #controllers = new Set<AbortController>();
  readonly #writes = new Rotation();
  readonly #reads = new Rotation();
  /** The names of replicas. One that was hit may fail until the app has recovered. */
  readonly #hit = new Set<string>();
  readonly #cutOff = new Set<string>();
  #hasFault = false;

  constructor(probe: Probe) {
    this.#probe = probe;
  }

  /** Call it before the injection. */
  beginFault({ kind, tasks }: PlannedFault): void {
    this.#hasFault = true;
    for (const { name } of kind === "cut-link" ? [] : tasks) {
      this.#hit.add(name);
      if (kind === "cut-node") this.#cutOff.add(name);
    }
    for (const sample of this.#open) this.#mark(sample);
  }

  endFaults(): void {
    this.#cutOff.clear();
  }

  tick(): void {
    const { pages, check, address, ledger } = this.#probe;
    for (const page of pages)
      void this.#record({ url: page.url.href }, (end) => request(page, end));
    if (check && [...this.#open].every(({ isWrite }) => isWrite)) {
      void this.#record({}, (end) => runCheck(check, address, end));
    }
    if (ledger) this.#startWrites(ledger);
    if (ledger && this.#hasFault) this.#startRead(ledger);
  }

  abort(): void {
    for (const controller of this.#controllers) controller.abort();
  }

  #startWrites(ledger: WriteLedger): void {
    const { routes } = ledger.writePlan;
    const write = (route: Route): Promise<void> => {
      const [id, { replica }] = [ledger.createId(), route];
      return this.#record({ isWrite: true, id, replica }, async (signal, sample) => {
        const { output, isOnRoute } = await ledger.write(id, route, signal);
        if (replica !== undefined && !isOnRoute) sample.isAstray = true;
        return output.ok ? undefined : `the write ${output.error}`;
      });
    };
    const start = (own: readonly Route[], pauseMs: number): void =>
      this.#writes.startNext(own, { pauseMs, patienceMs: WRITE_PATIENCE_MS }, write);

    const replicas = routes.filter(({ replica }) => replica !== undefined);
    const balanced = routes.filter(({ replica }) => replica === undefined);
    start(balanced, 0);
    start(replicas, hasBalancedRoute(ledger.writePlan) ? REPLICA_PAUSE_MS : 0);
  }

  #startRead(ledger: WriteLedger): void {
    const pauseMs = Math.max(READ_PAUSE_MS, READ_PAUSE_FACTOR * ledger.listMs);
    const pace = { pauseMs, patienceMs: READ_PAUSE_FACTOR * pauseMs };
    this.#reads.startNext(ledger.listRoutes, pace, (route) =>
      this.#runAbortably((signal) => ledger.read(route, signal)),
    );
  }

  async #record(fields: Partial<Sample>, attempt: Attempt): Promise<void> {
    const sample: Sample = { startedAt: performance.now(), isWrite: false, ...fields };
    this.samples.push(sample);
    this.#open.add(sample);
    this.#mark(sample);
    sample.error = await this.#runAbortably((signal) => attempt(signal, sample));
    sample.endedAt = performance.now();
    this.#open.delete(sample);
  }

  #mark(sample: Sample): void {
    const { replica } = sample;
    const plan = this.#probe.ledger?.writePlan;
    if (replica === undefined || plan === undefined) return;
    sample.mayFail = mayReplicaFail(plan, this.#hit.has(replica));
    sample.isCutOff = this.#cutOff.has(replica);
  }

  async #runAbortably<T>(run: (signal: AbortSignal) => Promise<T>): Promise<T> {
    const controller = new AbortController();
    this.#controllers.add(controller);
    return run(controller.signal).finally(() => this.#controllers.delete(controller));
  }
}

async function request(page: Page, signal: AbortSignal): Promise<string | undefined> {
  const last = await visit(page.url, createVisitor(signal));
  return last.ok ? findPageError(page, last.value) : last.error;
}

async function runCheck(
  command: string,
  address: string | undefined,
  signal: AbortSignal,
): Promise<string | undefined> {
  const result = await runUserCommand(command, signal, { SKEIN_ADDRESS: address });
  return result.ok ? undefined : `the check ${result.error}`;
}
