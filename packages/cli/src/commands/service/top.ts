/** `skein service top` shows the live traffic of published ports, summed over all nodes. */
import type { ApiTask } from "@skein/common/api/objects";
import { Option } from "commander";
import type { ApiClient } from "../../api/client.ts";
import { TOP_REFRESH_MS } from "../../limits.ts";
import { compareNames } from "../../output/order.ts";
import { formatTable } from "../../output/table.ts";
import type { ServiceTrafficRates, TaskTrafficRates, TrafficRates } from "../../output/traffic.ts";
import { computeTrafficRates } from "../../output/traffic.ts";
import type { SkeinCommand } from "../shared/command.ts";
import { parseDurationFlag } from "../shared/flag-parsers.ts";
import { CLEAR_SCREEN, streamTrafficSamples } from "../shared/follow.ts";
import { callApi, callRoute, connectApi, getServiceName, listTasks } from "../shared/requests.ts";
import { colours, type GlobalFlags, print, printJson } from "../shared/target.ts";
import { fetchTaskNames, type TaskNameResolver } from "../shared/tasks.ts";

/** The most tasks that `service top` lists: what fits on a screen below the services. */
const TOP_TASKS_MAX = 30;

interface TopFlags extends GlobalFlags {
  readonly once?: boolean;
  readonly every: number;
}

const WHAT = "show the traffic";

export function addServiceTopCommand(service: SkeinCommand): void {
  service
    .subcommand("top [service...]", "Show live request rates, errors and latency")
    .option("--once", "Print one sample and exit")
    .addOption(
      new Option("--every <duration>", "Refresh interval")
        .argParser(parseDurationFlag)
        .default(TOP_REFRESH_MS, `${TOP_REFRESH_MS / 1000}s`),
    )
    .examples("skein service top", "skein service top web --every 5s", "skein service top --once")
    .run(top);
}

async function top(names: readonly string[], flags: TopFlags): Promise<void> {
  const api = await connectApi(flags, WHAT);
  for (const name of names) {
    await callApi(api, { method: "GET", path: `/services/${encodeURIComponent(name)}` }, WHAT);
  }
  const every = Math.max(TOP_REFRESH_MS / 4, flags.every);
  const isLive = process.stdout.isTTY === true && flags.json !== true && flags.once !== true;
  if (isLive) quitOnKey();
  let last: unknown;
  for await (const sample of streamTrafficSamples(api, every, WHAT)) {
    const before = last;
    last = sample;
    if (before === undefined) continue;
    const rates = filterRates(names, computeTrafficRates(before, sample));
    if (flags.json === true) printJson(rates);
    else await show(api, rates, { wanted: names, isLive });
    if (flags.once === true) return;
  }
}

/** Quits on `q`. In raw mode the terminal sends no SIGINT, so Ctrl-C is handled here too. */
function quitOnKey(): void {
  const { stdin } = process;
  if (!stdin.isTTY) return;
  stdin.setRawMode(true).on("data", (typed) => {
    const isCtrlC = typed.includes("\u0003");
    if (!isCtrlC && !typed.includes("q")) return;
    stdin.setRawMode(false);
    process.exit(isCtrlC ? 130 : 0);
  });
}

function filterRates(names: readonly string[], rates: TrafficRates): TrafficRates {
  if (names.length === 0) return rates;
  const services = rates.services.filter(({ service }) => names.includes(service));
  return { ...rates, services, tasks: rates.tasks.filter((task) => names.includes(task.service)) };
}

interface Shown {
  /** The services to show. Empty means all. */
  readonly wanted: readonly string[];
  readonly isLive: boolean;
}

async function show(api: ApiClient, rates: TrafficRates, { wanted, isLive }: Shown): Promise<void> {
  const names = await fetchTaskNames(api);
  const tasks = await listTasks(api, [], WHAT);
  const counted = rates.services.map(({ service }) => service);
  const idle = (await callRoute(api, "GET /services", WHAT))
    .filter((service) => service.Endpoint.Ports?.length)
    .map(getServiceName)
    .filter((name) => !counted.includes(name) && (wanted.length === 0 || wanted.includes(name)));
  const lines = [
    ...formatTrafficTables(rates, { names, tasks }),
    ...(idle.length === 0 ? [] : [colours.dim(`no requests yet: ${idle.join(", ")}`)]),
  ];
  if (isLive) process.stdout.write(CLEAR_SCREEN);
  for (const line of lines) print(line);
}

export interface TaskLookup {
  readonly names: TaskNameResolver;
  readonly tasks: readonly ApiTask[];
}

const SERVICE_HEADINGS = [
  "SERVICE",
  "REQUESTS/S",
  "ERRORS/S",
  "RETRIES/S",
  "P50",
  "P99",
  "TCP/S",
  "IN/S",
  "OUT/S",
];
const TASK_HEADINGS = ["TASK", "NODE", "REQUESTS/S", "ERRORS/S", "OPEN"];

export function formatTrafficTables(rates: TrafficRates, known: TaskLookup): readonly string[] {
  const services = [...rates.services].sort((a, b) => compareNames(a.service, b.service));
  if (services.length === 0) {
    const none = "No published port has received traffic yet.";
    return [none, ...missingLines(rates)];
  }
  const rows = rates.tasks
    .map((task) => taskRow(task, known))
    .sort(([a = ""], [b = ""]) => compareNames(a, b));
  const tasks = rows.slice(0, TOP_TASKS_MAX);
  const left = rows.length - tasks.length;
  return [
    ...formatTable(SERVICE_HEADINGS, services.map(serviceRow)),
    ...(rows.length === 0 ? [] : ["", ...formatTable(TASK_HEADINGS, tasks)]),
    ...(left === 0 ? [] : [`and ${left} more tasks`]),
    ...missingLines(rates),
  ];
}

function missingLines({ missing }: TrafficRates): readonly string[] {
  return missing.map((text) => colours.yellow(`not counted: ${text}`));
}

function serviceRow(rates: ServiceTrafficRates): readonly string[] {
  const { service, requests, errors, retries, p50, p99, connections, bytesIn, bytesOut } = rates;
  const failed = errors === 0 ? "0" : colours.red(perSecond(errors));
  return [
    service,
    perSecond(requests),
    failed,
    perSecond(retries),
    formatLatency(p50),
    formatLatency(p99),
    perSecond(connections),
    bytes(bytesIn),
    bytes(bytesOut),
  ];
}

function taskRow(rates: TaskTrafficRates, { names, tasks }: TaskLookup): readonly string[] {
  const task = tasks.find((candidate) => candidate.ID === rates.task);
  const name = task === undefined ? `${rates.service}.?` : names.task(task);
  const node = task === undefined ? "" : names.node(task);
  return [name, node, perSecond(rates.requests), perSecond(rates.errors), String(rates.open)];
}

function perSecond(rate: number): string {
  if (rate === 0) return "0";
  return rate < 10 ? rate.toFixed(1) : Math.round(rate).toLocaleString("en-US");
}

/** The histogram gives only the upper bound of a bucket. */
function formatLatency(ms: number | undefined): string {
  if (ms === undefined) return "-";
  if (!Number.isFinite(ms)) return "> 30 s";
  return ms < 1000 ? `≤ ${ms} ms` : `≤ ${ms / 1000} s`;
}

function bytes(rate: number): string {
  const units = ["B", "kB", "MB", "GB"];
  let value = rate;
  let unit = 0;
  while (value >= 1000 && unit < units.length - 1) {
    value /= 1000;
    unit += 1;
  }
  return `${value >= 100 || unit === 0 ? Math.round(value) : value.toFixed(1)} ${units[unit]}`;
}
