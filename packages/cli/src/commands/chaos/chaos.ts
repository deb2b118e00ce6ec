/** `skein chaos`: injects one fault after another into an app, and reports what it survives. */
import { randomInt } from "node:crypto";
import type { ApiService } from "@skein/common/api/objects";
import { startSteering } from "../../local/steering.ts";
import { listDependencies } from "../local/dependencies.ts";
import { loadCluster } from "../local/target-cluster.ts";
import { findUnaffectedServices } from "../local/unaffected.ts";
import type { SkeinCommand } from "../shared/command.ts";
import { collectValues, parseCountFlag, parseDurationFlag } from "../shared/flag-parsers.ts";
import { callRoute, connectApi, getServiceName } from "../shared/requests.ts";
import { CommandError, orFail } from "../shared/target.ts";
import { expandStack } from "../shared/tasks.ts";
import { measureBaseline } from "./baseline.ts";
import { createDataClient, hasDataClient } from "./data-client.ts";
import { ExitWatcher } from "./exits.ts";
import { findPages } from "./find-pages.ts";
import { fetchEntries, listEntries } from "./find-routes.ts";
import { type ChaosFlags, findFlagError, readTolerance, selectFaults } from "./flags.ts";
import { runInterruptibly } from "./inject.ts";
import { WriteLedger } from "./ledger.ts";
import { listLinkFaults, listUncutLinks } from "./links.ts";
import { type Fault, listFaults } from "./plan.ts";
import { RunPrinter } from "./printer.ts";
import { waitUntilReady } from "./recovery.ts";
import { type ChaosRun, fetchFaultlessView, runRounds } from "./rounds.ts";
import { drawRounds, listSingleRounds } from "./schedule.ts";
import { type ChaosCluster, fetchChaosView, isJobSpec } from "./view.ts";

const RECOVERY_TIMEOUT_MS = 60_000;
/** A seed that Skein draws is short enough to type. */
const SEED_MAX = 1_000_000;

export function addChaosCommand(program: SkeinCommand): void {
  program
    .subcommand("chaos <service|stack...>", "Test which faults your app survives")
    .option("--allow-crashes", "Pass an app whose tasks crash, if it recovers")
    .option("--allow-discarded-databases", "Pass an app whose SQLite database a fault discards")
    .option("--allow-duplicates", "Pass an app that stores a write twice")
    .option("--check <command>", "Repeat this shell command instead of sending requests")
    .option("--write <command>", "Store $SKEIN_ID with this command, and fail if one is lost")
    .option("--list <command>", "Print the stored IDs with this command")
    .option("--junit <file>", "Write a JUnit XML report to this file")
    .option("--max-outage <duration>", "Fail if an outage lasts longer", parseDurationFlag)
    .option("--no-stale-reads", "Fail if a list during a fault lacks an acknowledged ID")
    .option(
      "--only <fault>",
      "Inject only this fault, such as cut-node:web (repeatable)",
      collectValues,
    )
    .option("--skip <fault>", "Leave out this fault, such as cut-link (repeatable)", collectValues)
    .option("--random <duration>", "Inject random, overlapping faults this long", parseDurationFlag)
    .option("--seed <number>", "Repeat the random faults of an earlier run", parseCountFlag)
    .option("--timeout <duration>", "Time to recover from a fault (default: 1m)", parseDurationFlag)
    .examples(
      "skein chaos web",
      "skein chaos shop --max-outage 8s --check 'node smoke.js'",
      "skein chaos shop --write './order.sh $SKEIN_ID' --list ./orders.sh",
      "skein chaos web db --only cut-node --only kill-task:db",
      "skein chaos shop --random 2m",
    )
    .run((names: readonly string[], flags: ChaosFlags) =>
      runInterruptibly((signal) => {
        const printer = new RunPrinter(names.join(" "), flags, signal);
        return printer.follow(async () =>
          chaos(await prepareRun(names, flags, signal, printer), printer),
        );
      }),
    );
}

/** Fails unless the app works without a fault. */
async function prepareRun(
  names: readonly string[],
  given: ChaosFlags,
  signal: AbortSignal,
  { progress, warn }: RunPrinter,
): Promise<ChaosRun> {
  const name = names.join(" ");
  const what = `test ${name}`;
  const hasData = hasDataClient(given);
  const error = findFlagError(given, hasData);
  if (error) throw new CommandError(`Cannot ${what}: ${error}`);
  const flags = given.random === undefined ? given : { seed: randomInt(SEED_MAX), ...given };

  const { stateDir } = loadCluster(flags, what);
  const cluster = { api: await connectApi(flags, what), stateDir, what, signal, progress };
  const found = await fetchServices(cluster, names);
  const tested = found.filter(({ Spec }) => !isJobSpec(Spec));
  const services = tested.map(getServiceName);
  await fetchFaultlessView(cluster, flags);

  const { timeout: timeoutMs = RECOVERY_TIMEOUT_MS, check } = flags;
  await waitUntilReady({ ...cluster, services, timeoutMs });
  const exits = new ExitWatcher(cluster, services);
  const ports =
    check === undefined && !hasData
      ? await findPages(cluster, tested, await fetchChaosView(cluster))
      : undefined;
  const entries = hasData ? await fetchEntries(cluster, tested) : listEntries(tested);
  const steering = hasData ? await startSteering(stateDir, services) : undefined;
  const client = steering && createDataClient(flags, steering);
  const ledger = client && new WriteLedger(client);
  const address = entries[0]?.balanced.address;
  const probe = { pages: ports?.pages ?? [], check, address, ledger, progress };
  const tolerance = readTolerance(flags);
  const app = { ...cluster, services, probe, timeoutMs, exits, tolerance, entries, warn };
  return { ...app, name, names, flags, found, ports, ...(await measureBaseline(app)) };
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
  const { found, ports, tolerance, reach } = run;
  const observed = { services: found, ports, steps, tolerance, seed: flags.seed, uncut, reach };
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

/** Returns them with the jobs, in the order of `names`. Those of a stack are sorted. */
async function fetchServices(
  { api, what }: ChaosCluster,
  names: readonly string[],
): Promise<ApiService[]> {
  const services: ApiService[] = [];
  for (const name of names) {
    for (const id of (await expandStack(api, name, what)).toSorted()) {
      const service = await callRoute(api, "GET /services/{id}", what, { id });
      if (service.HeldChange) {
        throw new CommandError(`Cannot ${what}: ${id} is being deployed\nRun: skein explain ${id}`);
      }
      if (services.every(({ ID }) => ID !== service.ID)) services.push(service);
    }
  }

  if (services.every(({ Spec }) => isJobSpec(Spec))) {
    throw new CommandError(
      `Cannot ${what}: jobs get no faults\nName a service that keeps running.`,
    );
  }
  return services;
}
