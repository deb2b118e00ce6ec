/** Uses the app without a fault: finds how the commands reach it, and proves that they work. */
import { formatDuration } from "@skein/dashboard/model/format";
import { type CatchUp, describeShortfall } from "./catch-up.ts";
import { findBaselineFlaw } from "./comparison.ts";
import { createBaselineError } from "./find-pages.ts";
import { findEntry, NO_ROUTE, usesPrintedUrl } from "./find-routes.ts";
import { pollCluster } from "./inject.ts";
import { LIST_PAUSE_MS, type WriteLedger } from "./ledger.ts";
import {
  describeCrashes,
  groupSamples,
  isTrafficSteady,
  type Sample,
  STEADY_SAMPLES,
} from "./outcome.ts";
import { withProbe } from "./probe.ts";
import type { Reach } from "./reach.ts";
import { SLOW_MARGIN_MS } from "./recovery.ts";
import { type Entry, findWriteError, isEveryRouteTried, planWrites, type Route } from "./routes.ts";
import type { ChaosApp } from "./trial.ts";
import { USER_COMMAND_TIMEOUT_MS } from "./user-command.ts";

/** A list that has failed for this long cannot work. One that lacks IDs then gets a warning. */
const LIST_PATIENCE_MS = 5000;
/** A replica whose list fails for this long is a standby. */
const STANDBY_PATIENCE_MS = 1500;
const STICKY_REMEDY = "If its requests must reach one replica, add the label skein.http.sticky.";

export interface BaselineApp extends ChaosApp {
  readonly entries: readonly Entry[];
  readonly warn: (warning: string) => void;
}

export interface Baseline {
  /** A request that takes longer counts as slow. */
  readonly slowMs: number;
  /** Undefined without a write. */
  readonly reach: Reach | undefined;
}

/** Fails unless the app works. */
export async function measureBaseline(app: BaselineApp): Promise<Baseline> {
  const { ledger } = app.probe;
  app.progress.enter("baseline");
  const writeEntry = ledger && (await routeWrites(app, ledger));
  const samples = await sampleApp(app);
  const good = groupSamples(samples.filter(({ error }) => !error));
  const slowMs = SLOW_MARGIN_MS + 2 * Math.max(...good.map(findMedianMs));
  if (!ledger) return { slowMs, reach: undefined };

  const { plan, balancedError } = planWrites(samples, ledger.writePlan.routes);
  ledger.writePlan = plan;
  if (balancedError !== undefined && !plan.hasStandbys) {
    app.warn(
      `the write works only if it stays on one replica, and is tested that way. Through the ` +
        `balanced port, ${balancedError}\n${STICKY_REMEDY}`,
    );
  }

  const listEntry = await routeLists(app, ledger, writeEntry);
  await compareBaseline(app, ledger);
  const reach = {
    writeService: writeEntry?.service,
    listService: listEntry?.service,
    published: app.entries.map(({ service }) => service),
    listed: ledger.replicas,
    remedy: ledger.client.remedy,
  };
  return { slowMs, reach };
}

function rejectIf({ what }: BaselineApp, reason: string | undefined): void {
  if (reason !== undefined) throw createBaselineError(what, reason);
}

function addWriteRemedy({ entries }: BaselineApp, error: string | undefined): string | undefined {
  const isBalanced = entries.some(({ replicas }) => replicas.length > 1);
  const remedy = `Try the write by hand.${isBalanced ? ` ${STICKY_REMEDY}` : ""}`;
  return error && `${error}\n${remedy}`;
}

function getBalancedRoute({ entries }: BaselineApp): Route {
  const entry = entries.find(({ replicas }) => replicas.length === 0) ?? entries[0];
  return entry?.balanced ?? NO_ROUTE;
}

async function routeWrites(app: BaselineApp, ledger: WriteLedger): Promise<Entry | undefined> {
  const { write } = ledger.client;
  // Another service than the list's may take one of these, so they are not remembered.
  const attempt = (route: Route) => {
    app.signal.throwIfAborted();
    return write.run(route, app.signal, ledger.createId());
  };
  const found = await findEntry(app.entries, attempt);
  app.signal.throwIfAborted();
  if (!found.ok) rejectIf(app, addWriteRemedy(app, `the write ${found.error}`));

  const entry = found.ok ? found.value : undefined;
  const routes = entry ? [...entry.replicas] : [getBalancedRoute(app)];
  const needsBalanced = async (used: Entry): Promise<boolean> =>
    used.isOnOneNode || (!write.namesAddress && usesPrintedUrl(used, attempt));
  // Only the balanced URL shows the outage of its clients, or of a side without replicas.
  if (entry && (await needsBalanced(entry))) routes.push(entry.balanced);
  ledger.writePlan = { routes, hasStandbys: false };
  return entry;
}

async function sampleApp(app: BaselineApp): Promise<readonly Sample[]> {
  const routes = app.probe.ledger?.writePlan.routes ?? [];
  return withProbe(app.probe, async ({ samples }) => {
    const since = performance.now();
    const isDone = (): boolean => {
      rejectIf(app, samples.find(({ isWrite, error }) => !isWrite && error)?.error);
      rejectIf(app, addWriteRemedy(app, findWriteError(samples, routes)));
      const good = samples.filter(({ error }) => !error);
      const traffic = { samples: good, now: performance.now(), slowMs: Infinity };
      return isEveryRouteTried(samples, routes) && isTrafficSteady(traffic, since);
    };
    if (!(await pollCluster(app, isDone, USER_COMMAND_TIMEOUT_MS * STEADY_SAMPLES)))
      rejectIf(app, "its responses do not end");

    const ended = structuredClone(samples.filter(({ endedAt }) => endedAt !== undefined));
    const crash = describeCrashes(await app.exits.collect());
    if (!app.tolerance.allowsCrashes) rejectIf(app, crash);
    return ended;
  });
}

function findMedianMs(samples: readonly Sample[]): number {
  const times = samples.map(({ startedAt, endedAt = startedAt }) => endedAt - startedAt);
  return times.sort((a, b) => a - b)[times.length >> 1] ?? 0;
}

/** The list may fail until the first write has arrived, so it is tried for a moment. */
async function routeLists(
  app: BaselineApp,
  ledger: WriteLedger,
  writeEntry: Entry | undefined,
): Promise<Entry | undefined> {
  const entries = [...new Set([...(writeEntry ? [writeEntry] : []), ...app.entries])];
  let entry: Entry | undefined;
  let error: string | undefined;
  const isFound = async (): Promise<boolean> => {
    const found = await findEntry(entries, (route) => ledger.client.list.run(route, app.signal));
    [entry, error] = found.ok ? [found.value, undefined] : [undefined, `the list ${found.error}`];
    return found.ok;
  };
  await pollCluster(app, isFound, LIST_PATIENCE_MS, 2 * LIST_PAUSE_MS);
  app.signal.throwIfAborted();
  rejectIf(app, error && `${error}\nThe list must succeed, and give the stored IDs.`);

  ledger.listRoutes = entry?.replicas ?? [getBalancedRoute(app)];
  const hasNoStandby = async (): Promise<boolean> => {
    const failed = (await ledger.listAll(app.signal)).filter(({ ids }) => !ids.ok);
    ledger.standbys = Math.min(failed.length, ledger.listRoutes.length - 1);
    return ledger.standbys === 0;
  };
  if (ledger.listRoutes.length > 1) {
    await pollCluster(app, hasNoStandby, STANDBY_PATIENCE_MS, LIST_PAUSE_MS);
  }
  return entry;
}

/** A command that stores nothing looks like a slow queue, so it gets a warning before the error. */
async function compareBaseline(app: BaselineApp, ledger: WriteLedger): Promise<void> {
  let hasWarned = false;
  const onWait = ({ check, elapsedMs }: CatchUp): void => {
    app.progress.note(describeShortfall(check, []));
    const flaw = findBaselineFlaw(check);
    if (hasWarned || flaw === undefined || elapsedMs < LIST_PATIENCE_MS) return;
    hasWarned = true;
    app.warn(`waiting up to ${formatDuration(app.timeoutMs)} for a slow queue, because ${flaw}`);
  };
  const limits = { timeoutMs: app.timeoutMs, isLast: true };
  rejectIf(app, findBaselineFlaw(await ledger.compare(limits, app.signal, onWait)));
}
