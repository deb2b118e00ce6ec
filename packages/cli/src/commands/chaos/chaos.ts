/** `skein chaos`: injects one fault after another into an app, and reports what it survives. */
import { randomInt } from "node:crypto";
import type { ApiService } from "@skein/common/api/objects";
import { listDependencies } from "../local/dependencies.ts";
import { loadCluster } from "../local/target-cluster.ts";
import { findUnaffectedServices } from "../local/unaffected.ts";
import type { SkeinCommand } from "../shared/command.ts";
import { collectValues, parseCountFlag, parseDurationFlag } from "../shared/flag-parsers.ts";
import { callRoute, connectApi, getServiceName } from "../shared/requests.ts";
import { CommandError, orFail } from "../shared/target.ts";
import { expandStack } from "../shared/tasks.ts";
import { createDataClient } from "./data-client.ts";
import { ExitWatcher } from "./exits.ts";
import { findPages } from "./find-pages.ts";
import { type ChaosFlags, findFlagError, selectFaults } from "./flags.ts";
import { runInterruptibly } from "./inject.ts";
import { WriteLedger } from "./ledger.ts";
import { listLinkFaults, listUncutLinks } from "./links.ts";
import { type Fault, listFaults } from "./plan.ts";
import { RunPrinter } from "./printer.ts";
import { waitUntilReady } from "./recovery.ts";
import { type ChaosRun, fetchFaultlessView, runRounds } from "./rounds.ts";
import { drawRounds, listSingleRounds } from "./schedule.ts";
import { measureBaseline } from "./trial.ts";
import { type ChaosCluster, fetchChaosView, isJobSpec } from "./view.ts";

const RECOVERY_TIMEOUT_MS = 60_000;
/** A seed that Skein draws is short enough to type. */
const SEED_MAX = 1_000_000;

export function addChaosCommand(program: SkeinCommand): void {
  program
    .subcommand("chaos <service|stack>", "Test which faults your app survives")
    .option("--allow-crashes", "Pass an app whose tasks crash, if it recovers")
    .option("--check <command>", "Repeat this shell command instead of sending requests")
    .option("--write <command>", "Store $SKEIN_ID with this command, and fail if one is lost")
    .option("--list <command>", "Print the stored IDs with this command")
    .option("--junit <file>", "Write a JUnit XML report to this file")
    .option("--max-outage <duration>", "Fail if an outage lasts longer", parseDurationFlag)
    .option("--only <fault>", "Inject only this fault, such as cut-node or cut-node:web")
    .option("--skip <fault>", "Leave out this fault, such as cut-link (repeatable)", collectValues)
    .option("--random <duration>", "Inject random, overlapping faults this long", parseDurationFlag)
    .option("--seed <number>", "Repeat the random faults of an earlier run", parseCountFlag)
    .option("--timeout <duration>", "Time to recover from a fault (default: 1m)", parseDurationFlag)
    .examples(
      "skein chaos web",
      "skein chaos shop --max-outage 8s --check 'node smoke.js'",
      "skein chaos shop --write './order.sh $SKEIN_ID' --list ./orders.sh",
      "skein chaos shop --random 2m",
    )
    .run((name: string, flags: ChaosFlags) =>
      runInterruptibly((signal) => {
        const printer = new RunPrinter(name, flags, signal);
        return printer.follow(async () =>
          chaos(await prepareRun(name, flags, signal, printer), printer),
        );
      }),
    );
}

/** Fails unless the app works without a fault. */
async function prepareRun(
  name: string,
  given: ChaosFlags,
  signal: AbortSignal,
  { progress, warn }: RunPrinter,
): Promise<ChaosRun> {
  const what = `test ${name}`;
  const error = findFlagError(given);
  if (error) throw new CommandError(`Cannot ${what}: ${error}`);
  const flags = given.random === undefined ? given : { seed: randomInt(SEED_MAX), ...given };

  const { stateDir } = loadCluster(flags, what);
  const cluster = { api: await connectApi(flags, what), stateDir, what, signal, progress };
  const found = await fetchServices(cluster, name);
  const tested = found.filter(({ Spec }) => !isJobSpec(Spec));
  const services = tested.map(getServiceName);
  await fetchFaultlessView(cluster, flags);

  const { timeout: timeoutMs = RECOVERY_TIMEOUT_MS, check } = flags;
  await waitUntilReady({ ...cluster, services, timeoutMs });
  const exits = new ExitWatcher(cluster, services);
  const client = createDataClient(flags);
  const sendsVisits = check === undefined && client === undefined;
  const ports = sendsVisits
    ? await findPages(cluster, tested, await fetchChaosView(cluster))
    : undefined;
  const probe = {
    pages: ports?.pages ?? [],
    check,
    ledger: client && new WriteLedger(client),
    progress,
  };
  const tolerance = { outageMsMax: flags.maxOutage, allowsCrashes: flags.allowCrashes === true };
  const app = { ...cluster, services, probe, timeoutMs, exits, tolerance };
  return { ...app, name, flags, found, ports, warn, slowMs: await measureBaseline(app) };
}

async function chaos(run: ChaosRun, printer: RunPrinter): Promise<void> {
  const { flags, services } = run;
  const { tasks } = await fetchChaosView(run);
  const readLinks = () => listDependencies(run.stateDir, loadCluster(flags, run.what).file);
  const links = await readLinks();
  const all = listFaults(services, tasks, listLinkFaults(services, links));
  const faults = orFail(selectFaults(all, flags), run.what);
  const { random, seed = 0 } = flags;
  const rounds = random === undefined ? listSingleRounds(faults) : drawRounds(faults, seed, random);
  const unaffected = await warnOfUnaffected(run, faults);

  printer.printStart(run, faults);
  const steps = await runRounds(run, rounds, (step, repeat) => printer.printStep(step, repeat));

  const uncut = listUncutLinks(links, await readLinks());
  const { found, ports, tolerance } = run;
  const observed = { services: found, ports, steps, tolerance, seed: flags.seed, uncut };
  if (!(await printer.printEnd(observed, unaffected))) process.exitCode = 1;
}

async function warnOfUnaffected(
  { stateDir, flags, what, services, warn }: ChaosRun,
  faults: readonly Fault[],
): Promise<readonly string[]> {
  if (faults.every(({ kind }) => kind !== "cut-node")) return [];
  const { file } = loadCluster(flags, what);
  const isolated = file.nodes.map(({ name }) => name);
  const gaps = await findUnaffectedServices(stateDir, file, { isolated });
  const missed = gaps.filter((gap) => gap.services.some((service) => services.includes(service)));
  for (const { warning } of missed) warn(`in cut-node, ${warning}`);
  return services.filter((service) => missed.some((gap) => gap.services.includes(service)));
}

/** Returns them by name, with the jobs. */
async function fetchServices({ api, what }: ChaosCluster, name: string): Promise<ApiService[]> {
  const services: ApiService[] = [];
  for (const id of await expandStack(api, name, what)) {
    const service = await callRoute(api, "GET /services/{id}", what, { id });
    if (service.HeldChange) {
      throw new CommandError(`Cannot ${what}: ${id} is being deployed\nRun: skein explain ${id}`);
    }
    services.push(service);
  }

  if (services.every(({ Spec }) => isJobSpec(Spec))) {
    throw new CommandError(
      `Cannot ${what}: jobs get no faults\nName a service that keeps running.`,
    );
  }
  return services.sort((a, b) => (getServiceName(a) < getServiceName(b) ? -1 : 1));
}
