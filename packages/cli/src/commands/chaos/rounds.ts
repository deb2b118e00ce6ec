/** Runs one round of faults after another, for as long as the app recovers. */
import type { ApiService } from "@skein/common/api/objects";
import { fail, ok, type Result } from "@skein/common/result";
import { formatCount } from "@skein/dashboard/model/format";
import { formatSelfCommand } from "../service/self-command.ts";
import { callRoute } from "../shared/requests.ts";
import { CommandError, printNotice } from "../shared/target.ts";
import { listAwaitedIds } from "./comparison.ts";
import type { AppPorts } from "./find-pages.ts";
import { type ChaosFlags, formatChaosArguments, formatSelector } from "./flags.ts";
import {
  type ChaosView,
  type Fault,
  findRollbackVersion,
  formatFault,
  type Hazard,
  type PlannedFault,
  planFault,
  repeatsFault,
} from "./plan.ts";
import type { Reach } from "./reach.ts";
import { isTrial, type Step, settleLosses } from "./report.ts";
import { listFaultsAfter, type Round } from "./schedule.ts";
import { type ChaosApp, runTrial, watchAftermath } from "./trial.ts";
import { type ChaosCluster, fetchChaosView, listUndoCommands } from "./view.ts";

export interface ChaosRun extends ChaosApp {
  /** The services and stacks as the user gave them. */
  readonly names: readonly string[];
  readonly name: string;
  /** With the seed, if the run is random. */
  readonly flags: ChaosFlags;
  /** The services with the jobs. */
  readonly found: readonly ApiService[];
  readonly ports: AppPorts | undefined;
  readonly slowMs: number;
  /** Undefined without a write. */
  readonly reach: Reach | undefined;
  readonly warn: (warning: string) => void;
}

interface PreparedFault {
  readonly fault: PlannedFault;
  readonly view: ChaosView;
  /** After a restart, a rollback to this version undoes the user's last change. */
  readonly undoVersion?: number | undefined;
}

export async function fetchFaultlessView(
  cluster: ChaosCluster,
  flags: ChaosFlags,
): Promise<ChaosView> {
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

/**
 * Shows a step only when the next fault begins, because a late crash still belongs to the last.
 * While IDs are missing it shows none, because they may yet arrive.
 * `repeat` is the command that runs its round again.
 */
export async function runRounds(
  run: ChaosRun,
  rounds: readonly Round[],
  show: (step: Step, repeat: string) => void,
): Promise<readonly Step[]> {
  const steps: Step[] = [];
  const repeats: string[] = [];
  let shown = 0;
  let isHolding = false;
  const listAwaited = () => listAwaitedIds(run.probe.ledger?.checks ?? []);
  const showNewSteps = (): void => {
    const settled = settleLosses(steps, listAwaited());
    for (const step of settled.slice(shown)) show(step, repeats[shown++] ?? "");
  };
  const onStart = (): void => {
    const missing = listAwaited().length;
    if (missing === 0) showNewSteps();
    else if (!isHolding) announceHold(run, missing);
    isHolding = missing > 0;
  };

  try {
    let elapsedMs = 0;
    for (const [at, round] of rounds.entries()) {
      // The fixed list shows what is left untested. A random schedule may be hours long.
      if (round.endMs !== undefined && steps.findLast(isTrial)?.isRecovered === false) break;
      elapsedMs += round.endMs ?? 0;
      run.progress.beginRound(at + 1, rounds.length);
      for await (const step of runRound(run, round, steps, onStart)) {
        steps.push(step);
        repeats.push(formatRepeat(run, step.fault, elapsedMs));
      }
    }

    const last = steps.findLast(isTrial);
    if (last?.isRecovered) steps[steps.indexOf(last)] = await watchAftermath(run, last);
    return settleLosses(steps, listAwaited());
  } finally {
    showNewSteps();
  }
}

function announceHold({ progress }: ChaosRun, missing: number): void {
  progress.clear();
  const writes = formatCount(missing, "acknowledged write is", "acknowledged writes are");
  printNotice(`${writes} missing. The rows follow once a queue has had time to deliver.`);
}

/** The round begins with its first fault that is not skipped. */
async function* runRound(
  run: ChaosRun,
  round: Round,
  earlier: Step[],
  onStart: () => void,
): AsyncGenerator<Step> {
  for (const [at, { fault }] of round.faults.entries()) {
    // Each fault is planned when its turn comes, because the earlier ones have moved tasks.
    const planned = await prepareFault(run, fault, earlier);
    if (!planned.ok) {
      yield { fault, skip: planned.error };
      continue;
    }

    // A random round is more than its first fault.
    if (round.endMs === undefined && maybeMergeRepeat(earlier, planned.value.fault)) return;

    onStart();
    const { undoVersion } = planned.value;
    if (undoVersion !== undefined) run.warn(describeUndo(run, fault, undoVersion));
    yield await runTrial(run, { ...listFaultsAfter(round, at), ...planned.value }, run.slowMs);
    return;
  }
}

/** Adds `fault` to the trial that it would repeat, if there is one. */
function maybeMergeRepeat(steps: Step[], fault: PlannedFault): boolean {
  const trial = steps
    .filter(isTrial)
    .findLast((earlier) => repeatsFault(fault, earlier.fault, earlier.standsFor));
  if (trial === undefined) return false;
  steps[steps.indexOf(trial)] = { ...trial, standsFor: [...(trial.standsFor ?? []), fault] };
  return true;
}

async function prepareFault(
  run: ChaosRun,
  fault: Fault,
  earlier: readonly Step[],
): Promise<Result<PreparedFault, Hazard>> {
  const trials = earlier.filter(isTrial);
  if (trials.some(({ isRecovered }) => !isRecovered)) {
    return fail({ cause: "the app has not recovered", remedy: "Restart it, and run again." });
  }

  const view = await fetchFaultlessView(run, run.flags);
  const previous = trials.findLast((trial) => formatFault(trial.fault) === formatFault(fault));
  const planned = planFault(fault, view, previous?.fault.target);
  if (!planned.ok) return planned;
  if (fault.kind !== "restart") return ok({ fault: planned.value, view });

  const id = fault.service;
  const history = await callRoute(run.api, "GET /skein/v1/history/{id}", run.what, { id });
  const version = findRollbackVersion(history);
  return version.ok ? ok({ fault: planned.value, view, undoVersion: version.value }) : version;
}

function describeUndo({ flags }: ChaosRun, { service }: Fault, version: number): string {
  return (
    `the restart adds a version of ${service}\nTo undo your last change after it, run: ` +
    `${formatSelfCommand(flags)} rollback ${service} --to ${version}`
  );
}

/** A random round is repeated with those before it, which have left the app as it met it. */
function formatRepeat({ names, flags }: ChaosRun, fault: Fault, elapsedMs: number): string {
  const selection =
    flags.random === undefined
      ? { only: [formatSelector(fault)], skip: [] }
      : { random: Math.min(flags.random, Math.floor(elapsedMs / 1000) * 1000) };
  return `${formatSelfCommand(flags)} ${formatChaosArguments(names, { ...flags, ...selection })}`;
}
