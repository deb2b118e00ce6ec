/**
 * An entry of the site is a published port or a domain. This file says who serves each, and
 * measures its baseline: how it did before the deployment.
 */
import type { EntryCounts, ProbeResult, SiteProbe } from "@skein/common/api/site";
import type { NodeId } from "@skein/common/ids";
import { HTTPS_PORT } from "@skein/common/model/domain";
import type { Service } from "@skein/common/model/service";
import type { SiteEntry } from "@skein/common/model/site";
import { listKnownHttpEntries } from "@skein/common/model/site-entries";
import { STACK_LABEL, type Stack } from "@skein/common/model/stack";
import type { Task } from "@skein/common/model/task";
import { SITE_ENTRIES_MAX } from "../../limits.ts";
import type { ClusterView } from "../../store/view.ts";
import { listActiveServices } from "../orchestrator/slot-state.ts";
import {
  addTallies,
  failsMostly,
  findRefusal,
  sumTallies,
} from "../orchestrator/trial-evidence.ts";
import { isScaledToZero } from "./changes.ts";
import { listServingTasks } from "./versions.ts";

/** With this many successes before, eight failures in a row are no chance. */
const BASELINE_REQUESTS_MIN = 5;

type EntryAddress = Pick<SiteEntry, "port" | "host">;
type StackName = Pick<Stack, "name">;

export interface ProbeOrder {
  readonly nodeId: NodeId;
  readonly probe: SiteProbe;
}

/** "port 8080", "shop.example" */
export function formatEntry({ port, host }: EntryAddress): string {
  if (host === undefined) return `port ${port}`;
  return port === HTTPS_PORT ? host : `${host}:${port}`;
}

function isSameEntry(a: EntryAddress, b: EntryAddress): boolean {
  return a.port === b.port && a.host === b.host;
}

export function listStackServices(view: ClusterView, { name }: StackName): readonly Service[] {
  return listActiveServices(view).filter(
    ({ spec }) => spec.labels[STACK_LABEL] === name && !isScaledToZero(spec),
  );
}

/** Several services can share an entry by their paths. None is left if the file closed it. */
export function listEntryOwners(
  view: ClusterView,
  stack: StackName,
  entry: EntryAddress,
): readonly Service[] {
  return listStackServices(view, stack).filter((service) =>
    entry.host === undefined
      ? service.ports.some((port) => port.protocol === "tcp" && port.publishedPort === entry.port)
      : listKnownHttpEntries(service).some((known) => isSameEntry(known, entry)),
  );
}

export function selectEntryCounts<Row extends EntryCounts>(
  owners: readonly Service[],
  entry: EntryAddress,
  counts: readonly Row[],
): readonly Row[] {
  const names = new Set(owners.map(({ spec }) => spec.name));
  return counts.filter((row) => names.has(row.service) && isSameEntry(row, entry));
}

/** Empty for a wildcard, which no request can name. */
export function buildProbeOrders(
  { id: taskId, nodeId }: Task,
  { port, host }: EntryAddress,
  count: number,
): readonly ProbeOrder[] {
  if (nodeId === undefined || host?.startsWith("*")) return [];
  const probe = { taskId, port, ...(host && { host }) };
  return Array.from({ length: count }, () => ({ nodeId, probe }));
}

/** The entries that are known to speak HTTP, with their visitors. `counts` has all nodes' rows. */
export function listSiteEntries(
  view: ClusterView,
  stack: StackName,
  counts: readonly EntryCounts[],
): readonly SiteEntry[] {
  const services = listStackServices(view, stack);
  const names = new Set(services.map(({ spec }) => spec.name));
  const seen = counts.filter(({ service }) => names.has(service));
  const all = [...services.flatMap(listKnownHttpEntries), ...seen];
  const addresses = new Map(all.map((entry) => [formatEntry(entry), entry]));

  const entries = [...addresses.values()].map((entry): SiteEntry => {
    const { port, host } = entry;
    const rows = seen.filter((row) => isSameEntry(row, entry));
    const before = sumTallies(rows.map(({ minutes }) => minutes));
    const lately = sumTallies(rows.map(({ seconds }) => seconds));
    const isDown = failsMostly(lately) || findRefusal(lately, before) !== undefined;
    const wasUp = before.failures * 2 < before.requests && !isDown;
    const hasLongPolls = rows.some(({ stalled }) => stalled > 0);
    return { port, ...(host && { host }), before, wasUp, isProbed: false, hasLongPolls };
  });
  return entries
    .toSorted((a, b) => b.before.requests - a.before.requests)
    .slice(0, SITE_ENTRIES_MAX);
}

/** One probe shows whether `/` succeeds. A quiet entry needs a few. */
export function planBaselineProbes(
  view: ClusterView,
  stack: StackName,
  entry: SiteEntry,
): readonly ProbeOrder[] {
  const count = Math.max(1, BASELINE_REQUESTS_MIN - entry.before.requests + entry.before.failures);
  return listEntryOwners(view, stack, entry)
    .flatMap((service) => listServingTasks(view, service).slice(0, 1))
    .flatMap((task) => buildProbeOrders(task, entry, count));
}

/** Probes of a `/` that does not succeed say nothing about the other pages. */
export function addBaselineProbes(entry: SiteEntry, results: readonly ProbeResult[]): SiteEntry {
  const answered = results.filter(({ outcome }) => outcome === "answered");
  if (answered.length === 0 || results.some(({ outcome }) => outcome === "failed")) return entry;

  const wasUp = entry.wasUp || entry.before.failures === 0;
  const before = addTallies(entry.before, { requests: answered.length, failures: 0 });
  const isPageProbed = answered.every(({ page }) => page === "answered");
  return { ...entry, before, wasUp, isProbed: true, ...(isPageProbed && { isPageProbed }) };
}
