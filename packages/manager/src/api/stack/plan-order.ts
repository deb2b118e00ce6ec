/**
 * Orders a deployment by `depends_on`. A service's change is held while a service that it needs
 * healthy or completed is changing too, or does not meet its condition. It is also held while it
 * would disturb a running job (running-jobs.ts). A removed service stays for as long as its
 * successor is held (handover.ts).
 *
 * Invariants:
 *   K4. Going back to a revision that was live holds no update, and runs no job that others need.
 */

import type { HeldChange, Service, ServiceSpec } from "@skein/common/model/service";
import { getJobSchedule, isJob } from "@skein/common/model/service-mode";
import { isSingleton } from "@skein/common/model/singleton";
import { isTrialOpen } from "@skein/common/model/trial";
import { omitUndefined } from "@skein/common/omit-undefined";
import { buildHoldStep } from "../../leader/deployments/plan-rollback.ts";
import {
  COMPLETED_CONDITION,
  listReleaseConditions,
  listUnmetDependencies,
  parseDependencies,
} from "../../leader/orchestrator/dependencies.ts";
import { takesPlaceOf } from "../../leader/orchestrator/handover.ts";
import { summarizeJobRun } from "../../leader/orchestrator/job-run.ts";
import { listBlockingJobTasks } from "../../leader/orchestrator/running-jobs.ts";
import { explainDependencyWait } from "../../leader/scheduler/dependencies.ts";
import type { CommandOf } from "../../store/command.ts";
import { isDeepEqual } from "../../store/compare.ts";
import { hasHeldChanges } from "../../store/held-changes.ts";
import type { ClusterView } from "../../store/view.ts";
import { findRetry } from "./plan-outcome.ts";
import { findStack, type StackRequest, type StackStep } from "./types.ts";

/** A service of the file, with the command that would write it at once. */
export interface WantedService {
  readonly found: Service | undefined;
  readonly command: CommandOf<"create-service" | "update-service">;
  readonly trialMs?: number;
}

/** True for a job that runs once per deployment, before one of these services. */
export function isDeploymentJob(
  { name, mode }: ServiceSpec,
  specs: readonly ServiceSpec[],
): boolean {
  if (!isJob(mode) || getJobSchedule(mode) !== undefined) return false;
  return specs
    .flatMap(listReleaseConditions)
    .some((row) => row.name === name && row.condition === COMPLETED_CONDITION);
}

export class OrderPlanner {
  readonly #view: ClusterView;
  readonly #wanted: ReadonlyMap<string, WantedService>;
  readonly #specs: readonly ServiceSpec[];
  readonly #isRollback: boolean;
  readonly #isRepeated: boolean;
  readonly #only: StackRequest["only"];
  readonly #kept: readonly string[];
  readonly #obsolete: readonly Service[];

  constructor(
    view: ClusterView,
    request: StackRequest,
    wanted: readonly WantedService[],
    obsolete: readonly Service[],
  ) {
    this.#view = view;
    this.#obsolete = obsolete;
    this.#isRepeated = request.isRepeated === true;
    this.#only = request.only;
    this.#kept = request.kept ?? [];
    this.#wanted = new Map(wanted.map((row) => [row.command.spec.name, row]));
    this.#specs = wanted.map(({ command }) => command.spec);
    this.#isRollback = goesBackToLiveRevision(view, request);
  }

  /** No steps mean that the service already is, or waits to be, as the file says (K1). */
  planWrite(wanted: WantedService): readonly StackStep[] {
    const { found, command, trialMs } = wanted;
    const { spec } = command;
    if (this.#isRepeated) return [];

    const isRetried = found !== undefined && findRetry(this.#view, found) !== undefined;
    const isLeftOut = this.#only?.includes(spec.name) === false;
    if (isLeftOut && (!isRetried || this.#kept.includes(spec.name))) return [];

    const isRestored = this.#isRollback && isDeploymentJob(spec, this.#specs);
    const write = isRestored ? { ...command, run: false } : command;
    const dependsOn = this.#findHold(wanted);
    if (found === undefined) return [{ ...write, ...omitUndefined({ dependsOn }) }];

    // A write that resumes a paused trial would repeat it, although the file has turned it off.
    const endsTrial = isRetried && isTrialOpen(found.trial) && !this.#isRollback;
    const trial = omitUndefined({ trialMs: trialMs ?? (endsTrial ? 0 : undefined) });
    if (dependsOn !== undefined) return this.#hold(found, { spec, dependsOn, ...trial });
    const discard = found.held === undefined ? [] : [buildHoldStep(found)];
    if (this.#needsRerun(wanted)) return [...discard, { ...command, run: true }];
    const isWritten = isChanged(wanted) || (isRetried && found.job === undefined);
    return isWritten ? [...discard, { ...write, ...trial }] : discard;
  }

  /** The old version may need a service that the file no longer has, so its removal waits too. */
  planRemoval(service: Service, mayRollBack: boolean): readonly StackStep[] {
    const waits = [...this.#wanted.values()]
      .filter(isChanged)
      .flatMap(({ command }) => this.#findWait(command.spec)?.split(",") ?? []);
    const successors = [...this.#wanted.values()].filter((row) => this.#succeeds(row, service));
    const isReplaced = successors.some((row) => this.#findHold(row) === undefined);
    const isWaiting =
      waits.length > 0 ||
      successors.length > 0 ||
      (mayRollBack && this.#staysForRollback(service)) ||
      this.#findJobWait(service, true) !== undefined;
    if (!isWaiting || isReplaced) return [{ kind: "remove-service", serviceId: service.id }];
    return this.#hold(service, { dependsOn: [...new Set(waits)].sort().join(",") });
  }

  /** What the service's change is held for, or undefined if it is written at once. */
  #findHold(wanted: WantedService): string | undefined {
    const { found, command } = wanted;
    if (this.#isRollback || !isChanged(wanted)) return undefined;

    // The tasks of any other new service wait in the scheduler.
    const replaced = this.#obsolete.filter((old) => this.#succeeds(wanted, old));
    if (found === undefined && replaced.length === 0) return undefined;

    const jobWaits = replaced.map((old) => this.#findJobWait(old, true));
    return (
      this.#findWait(command.spec) ??
      (found && this.#findJobWait(found, false)) ??
      jobWaits.find((wait) => wait !== undefined)
    );
  }

  #succeeds({ found, command }: WantedService, old: Service): boolean {
    return takesPlaceOf(this.#view, old, command.spec, found);
  }

  /** A new service may be this one under another name, and need its role or its resources. */
  #staysForRollback({ spec: { task }, job }: Service): boolean {
    const changed = [...this.#wanted.values()].filter(isChanged);
    const isExclusive =
      isSingleton(task) || (task.reservedMemoryBytes ?? task.reservedNanoCpus ?? task.generic);
    if (job !== undefined || (isExclusive && changed.some(({ found }) => !found))) return false;
    return changed.some(({ found }) => found);
  }

  /** The services that a change to this spec must wait for, or undefined if it need not wait. */
  #findWait(spec: ServiceSpec): string | undefined {
    if (this.#isRollback) return undefined;
    // A set visits what is added during the loop, which gives the indirect dependencies too.
    const entries = new Set(formatConditions(spec));
    for (const entry of entries) {
      const [{ name = "" } = {}] = parseDependencies(entry);
      const other = this.#wanted.get(name)?.command.spec;
      for (const next of other === undefined ? [] : formatConditions(other)) entries.add(next);
    }
    const dependsOn = [...entries].sort().join(",");
    const isChanging = parseDependencies(dependsOn).some(({ name }) => {
      const wanted = this.#wanted.get(name);
      return wanted !== undefined && isChanged(wanted);
    });
    const unmet = listUnmetDependencies(this.#view, { dependsOn, index: this.#view.index });
    return isChanging || unmet.length > 0 ? dependsOn : undefined;
  }

  /** An empty list of services if the change must wait for a running job, or else undefined. */
  #findJobWait(service: Service, isRemoval: boolean): "" | undefined {
    const view = this.#view;
    const tasks = listBlockingJobTasks(view, service, { isRemoval, now: view.time });
    return tasks.length === 0 ? undefined : "";
  }

  #hold(
    found: Service,
    change: Pick<HeldChange, "spec" | "dependsOn" | "trialMs">,
  ): readonly StackStep[] {
    const { held } = found;
    const isWaiting =
      held?.dependsOn === change.dependsOn &&
      held.rejection === undefined &&
      isDeepEqual(held.spec, change.spec) &&
      !listUnmetDependencies(this.#view, held).some(({ hasFailed }) => hasFailed);
    if (isWaiting) return [];
    const isStarted = explainDependencyWait(this.#view, found) === undefined;
    return [{ ...buildHoldStep(found), change: { ...change, isStarted } }];
  }

  /** Deploying again retries a failed migration, whose cause may have been outside the file. */
  #needsRerun({ found, command }: WantedService): boolean {
    if (found === undefined || this.#isRollback) return false;
    if (found.job === undefined) return false;
    if (!isDeploymentJob(command.spec, this.#specs) && !findRetry(this.#view, found)) return false;
    const { state, tasks } = summarizeJobRun(this.#view, found);
    const isRunning = tasks.some(({ status }) => status.state === "running");
    return (state === "failed" || state === "retrying") && !isRunning;
  }
}

function goesBackToLiveRevision(view: ClusterView, { name, revision }: StackRequest): boolean {
  if (revision === undefined || revision.abandoned || revision.failure) return false;
  const isLast = revision.number === findStack(view, name)?.revisions.at(-1)?.number;
  return !(isLast && hasHeldChanges(view, name));
}

/** A service that was created held has its spec, but has yet to be released. */
function isChanged({ found, command }: WantedService): boolean {
  const isUnreleased = found?.held?.spec !== undefined && !found.held.isStarted;
  return isUnreleased || !isDeepEqual(command.spec, found?.spec);
}

function formatConditions(spec: ServiceSpec): readonly string[] {
  return listReleaseConditions(spec).map(({ name, condition }) => `${name}=${condition}`);
}
