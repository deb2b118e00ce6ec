/** `skein chaos`: injects one fault after another into an app, and reports what it survives. */
import type { ApiService } from "@skein/common/api/objects";
import { formatDuration } from "@skein/dashboard/model/format";
import { shellQuote } from "../../output/text.ts";
import { loadCluster } from "../local/target-cluster.ts";
import { findUnaffectedServices } from "../local/unaffected.ts";
import { formatSelfCommand } from "../service/self-command.ts";
import type { SkeinCommand } from "../shared/command.ts";
import { parseDurationFlag } from "../shared/flag-parsers.ts";
import { callRoute, connectApi, getServiceName } from "../shared/requests.ts";
import {
  CommandError,
  colours,
  type GlobalFlags,
  print,
  printJson,
  printNotice,
} from "../shared/target.ts";
import { expandStack } from "../shared/tasks.ts";
import { runInterruptibly } from "./inject.ts";
import type { FaultOutcome } from "./outcome.ts";
import {
  type ChaosView,
  type Fault,
  findRollbackVersion,
  formatFault,
  listFaults,
  planFault,
} from "./plan.ts";
import { findAppUrls } from "./probe.ts";
import { type ChaosApp, measureBaseline, runTrial } from "./trial.ts";
import { type ChaosCluster, fetchChaosView, isJobSpec, listUndoCommands } from "./view.ts";

const RECOVERY_TIMEOUT_MS = 60_000;

interface ChaosFlags extends GlobalFlags {
  readonly check?: string;
  readonly maxOutage?: number;
  readonly only?: string;
  readonly timeout?: number;
}

/** `ChaosRow` in library/declarations.ts describes the fields. */
interface Row extends Partial<Omit<FaultOutcome, "result">> {
  readonly fault: string;
  readonly result: FaultOutcome["result"] | "skipped";
  readonly target?: string;
  readonly cause?: string | undefined;
  readonly repeat?: string;
}

interface ChaosRun extends ChaosApp {
  readonly name: string;
  readonly flags: ChaosFlags;
  readonly slowMs: number;
  readonly warn: (warning: string) => void;
}

export function addChaosCommand(program: SkeinCommand): void {
  program
    .subcommand("chaos <service|stack>", "Test which faults your app survives")
    .option("--check <command>", "Repeat this shell command instead of sending requests")
    .option("--max-outage <duration>", "Fail if an outage lasts longer", parseDurationFlag)
    .option("--only <fault>", "Inject only this fault, such as cut-node or cut-node:web")
    .option("--timeout <duration>", "Time to recover from a fault (default: 1m)", parseDurationFlag)
    .examples("skein chaos web", "skein chaos shop --max-outage 8s --check 'node smoke.js'")
    .run((name: string, flags: ChaosFlags) =>
      runInterruptibly((signal) => chaos(name, flags, signal)),
    );
}

async function chaos(name: string, flags: ChaosFlags, signal: AbortSignal): Promise<void> {
  const what = `test ${name}`;
  if (flags.check?.trim() === "") throw new CommandError(`Cannot ${what}: --check is empty`);
  const { stateDir, file } = loadCluster(flags, what);
  const cluster = { api: await connectApi(flags, what), stateDir, what, signal };
  const found = await fetchServices(cluster, name);
  const services = found.map(getServiceName).sort();
  const { tasks } = await fetchFaultlessView(cluster, flags);
  const faults = selectFaults(listFaults(services, tasks), flags.only, what);

  const probe = flags.check ?? (await findAppUrls(cluster, found));
  const { timeout: timeoutMs = RECOVERY_TIMEOUT_MS, maxOutage: outageMsMax } = flags;
  const app = { ...cluster, services, probe, timeoutMs, outageMsMax };
  const warnings: string[] = [];
  const warn = (warning: string): void => {
    warnings.push(warning);
    printNotice(`Warning: ${warning}`);
  };
  const run = { ...app, name, flags, warn, slowMs: await measureBaseline(app) };

  const hasCuts = faults.some(({ kind }) => kind === "cut-node");
  const missed = hasCuts ? await findUnaffectedServices(stateDir, file) : undefined;
  const unaffected = services.filter((service) => missed?.services.includes(service));
  if (unaffected.length > 0) warn(`in cut-node, ${missed?.warning}`);

  const log = flags.json ? () => undefined : print;
  const longest = Math.max(...services.map(({ length }) => length));
  const widths = [longest + 12, Math.max(longest + 2, 9), 7, 7];
  const align = (cells: readonly string[]): string =>
    cells.map((cell, at) => cell.padEnd(widths[at] ?? 0)).join("   ");
  log(`${name} works without a fault: ${[probe].flat().join(", ")}`);
  log(align(["FAULT", "TARGET", "FAILED", "OUTAGE", "RESULT"]));

  const rows: Row[] = [];
  for (const fault of faults) {
    const row = await testFault(run, fault, rows);
    rows.push(row);
    for (const line of [align(formatCells(row)), ...formatDetails(row)]) log(line);
  }

  const failed = rows.filter(isFailure).length;
  const skipped = rows.filter(({ result }) => result === "skipped").length;
  log(`${rows.length - failed - skipped} passed, ${failed} failed, ${skipped} skipped`);
  if (skipped === rows.length) warn("every fault was skipped\nThis run tested nothing.");
  if (flags.json) printJson({ passed: failed === 0, faults: rows, unaffected, warnings });
  if (failed > 0) process.exitCode = 1;
}

async function fetchServices({ api, what }: ChaosCluster, name: string): Promise<ApiService[]> {
  const services: ApiService[] = [];
  for (const id of await expandStack(api, name, what)) {
    const service = await callRoute(api, "GET /services/{id}", what, { id });
    if (service.HeldChange) {
      throw new CommandError(`Cannot ${what}: ${id} is being deployed\nRun: skein explain ${id}`);
    }
    if (!isJobSpec(service.Spec)) services.push(service);
  }
  if (services.length > 0) return services;
  throw new CommandError(`Cannot ${what}: jobs get no faults\nName a service that keeps running.`);
}

function selectFaults(
  all: readonly Fault[],
  only: string | undefined,
  what: string,
): readonly Fault[] {
  const selected = all.filter((fault) =>
    [undefined, fault.kind, formatFault(fault)].includes(only),
  );
  if (selected.length > 0) return selected;
  const names = [...new Set(all.map(formatFault))];
  throw new CommandError(
    `Cannot ${what}: no such fault: ${only}\nChoose one of ${names.join(", ")}.`,
  );
}

async function fetchFaultlessView(cluster: ChaosCluster, flags: ChaosFlags): Promise<ChaosView> {
  const view = await fetchChaosView(cluster);
  const commands = await listUndoCommands(cluster, view);
  if (commands.length === 0) return view;
  const remedy = commands.map((command) =>
    command.replace("skein", () => formatSelfCommand(flags)),
  );
  throw new CommandError(
    `Cannot ${cluster.what}: the cluster already has a fault\nRun: ${remedy.join("; ")}`,
  );
}

/** Each fault is planned when its turn comes, because the earlier ones have moved tasks. */
async function testFault(run: ChaosRun, fault: Fault, earlier: readonly Row[]): Promise<Row> {
  const isBroken = earlier.some(({ result }) => result === "not-recovered");
  if (isBroken) return skip(fault, "the app has not recovered");

  const view = await fetchFaultlessView(run, run.flags);
  const previous = earlier.find((row) => row.fault === formatFault(fault));
  const planned = planFault(fault, view, previous?.target);
  if (!planned.ok) return skip(fault, planned.error);

  const { target } = planned.value;
  if (fault.kind === "restart") {
    const history = await callRoute(run.api, "GET /skein/v1/history/{id}", run.what, {
      id: target,
    });
    const version = findRollbackVersion(history);
    if (!version.ok) return skip(fault, version.error);
    if (version.value !== undefined) {
      run.warn(
        `the restart adds a version of ${target}\nTo undo your last change after it, run: ` +
          `${formatSelfCommand(run.flags)} rollback ${target} --to ${version.value}`,
      );
    }
  }

  const outcome = await runTrial(run, planned.value, view, run.slowMs);
  return { fault: formatFault(fault), target, ...outcome, repeat: formatRepeat(run, fault) };
}

function skip(fault: Fault, cause: string): Row {
  return { fault: formatFault(fault), result: "skipped", cause };
}

function isFailure({ result }: Row): boolean {
  return result !== "recovered" && result !== "skipped";
}

function formatRepeat({ name, flags }: ChaosRun, fault: Fault): string {
  const args = ["chaos", name, "--only", formatFault(fault)];
  if (flags.check !== undefined) args.push("--check", flags.check);
  if (flags.maxOutage !== undefined) args.push("--max-outage", `${flags.maxOutage / 1000}s`);
  if (flags.timeout !== undefined) args.push("--timeout", `${flags.timeout / 1000}s`);
  return [formatSelfCommand(flags), ...args.map(shellQuote)].join(" ");
}

function formatCells(row: Row): readonly string[] {
  const { fault, target = "", failed, requests, outageMs, result, cause } = row;
  if (result === "skipped") return [fault, "-", "-", "-", `skipped: ${cause}`];
  const paint = isFailure(row) ? colours.red : colours.green;
  const outage = outageMs ? formatDuration(outageMs) : "none";
  return [fault, target, `${failed}/${requests}`, outage, paint(result.replaceAll("-", " "))];
}

function formatDetails(row: Row): readonly string[] {
  const { result, cause, lastError, repeat } = row;
  if (result === "skipped" || !(isFailure(row) || cause || lastError)) return [];
  const details = Object.entries({ Cause: cause, "Last error": lastError, Repeat: repeat });
  return details.flatMap(([label, text]) => (text ? `  ${label}: ${text}` : []));
}
