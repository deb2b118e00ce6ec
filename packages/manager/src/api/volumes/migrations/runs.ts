/**
 * When a migration ran. The store has the tasks of its latest run, and the end of the success
 * before that. Earlier runs are inferred from the revisions of its stack.
 */
import type { Service } from "@skein/common/model/service";
import { isManualRollback, type Stack, type StackRevision } from "@skein/common/model/stack";
import type { Task } from "@skein/common/model/task";
import { isTerminal } from "@skein/common/model/task-state";
import type { ClusterView } from "../../../store/view.ts";
import { type Member, readServices } from "./candidates.ts";

/** A run whose end is not recorded is assumed to have taken this long at most. */
const UNRECORDED_RUN_MS_MAX = 3_600_000;

/** Times are wall times. */
export interface MigrationRun {
  /** The revision that brought this version of the job, if the stack still has it. */
  readonly revision: number | undefined;
  /** `unrecorded`: it may not have run at all. */
  readonly state: "complete" | "failed" | "running" | "unrecorded";
  readonly startedAt: number;
  /** Absent while it runs, or if it is no longer recorded. */
  readonly endedAt?: number;
  /** It had ended by this time. */
  readonly endedBy: number;
}

/** The time for which a job had one definition. */
interface Version {
  readonly revision: StackRevision | undefined;
  readonly from: number;
  readonly to: number;
}

/** Oldest first, and one for each version. What began after `until` is left out. */
export function listRuns(
  view: ClusterView,
  job: Member,
  stack: Stack | undefined,
  until: number,
): readonly MigrationRun[] {
  const tasks = (job.service ? view.tasksOfService(job.service.id) : []).filter(hasStarted);
  return listVersions(job, stack).flatMap((version) => {
    const own = tasks.filter(({ createdAt }) => isWithin(version, createdAt));
    const earlier = own.filter((task) => getStartTime(task) <= until);
    const run = earlier.length > 0 ? readRun(earlier) : inferRun(job.service, version);
    if (run === undefined || run.startedAt > until) return [];
    return { ...run, revision: version.revision?.number };
  });
}

type Run = Omit<MigrationRun, "revision">;

function readRun(all: readonly Task[]): Run {
  // The task of an earlier run stays listed as running while its node is down.
  const latest = all.reduce((last, { iteration = 0 }) => Math.max(last, iteration), 0);
  const tasks = all.filter(({ iteration = 0 }) => iteration === latest);

  const startedAt = tasks.map(getStartTime).reduce((a, b) => Math.min(a, b));
  if (tasks.some(({ status }) => !isTerminal(status.state)))
    return { state: "running", startedAt, endedBy: Number.POSITIVE_INFINITY };

  const endedAt = tasks.reduce((last, { status }) => Math.max(last, status.at), 0);
  const complete = tasks.filter(({ status }) => status.state === "complete");
  const completed = new Set(complete.map(({ slot }) => slot));
  const state = tasks.every(({ slot }) => completed.has(slot)) ? "complete" : "failed";
  return { state, startedAt, endedAt, endedBy: endedAt };
}

function inferRun(service: Service | undefined, version: Version): Run | undefined {
  const { revision, from: startedAt, to } = version;
  const { succeededAt: endedAt, startedAt: latestAt } = service?.job ?? {};
  if (endedAt !== undefined && isWithin(version, endedAt))
    return { state: "complete", startedAt, endedAt, endedBy: endedAt };

  // Its change is held, or the latest run is its first, and has not started a task.
  if (latestAt !== undefined && latestAt <= startedAt) return undefined;

  // A rollback does not run a migration.
  if (revision && (revision.outcome === "returned" || isManualRollback(revision))) return undefined;

  const state = revision?.outcome === "succeeded" ? "complete" : "unrecorded";
  return { state, startedAt, endedBy: Math.min(to, startedAt + UNRECORDED_RUN_MS_MAX) };
}

function listVersions({ name, service }: Member, stack: Stack | undefined): readonly Version[] {
  const { revisions = [] } = stack ?? {};
  const describe = (revision: StackRevision | undefined): string | undefined =>
    revision && describeProgram(revision, name.slice(`${stack?.name}_`.length));
  const changes = revisions.filter((revision, at) => {
    // The oldest one that is left may have inherited the job. A removed job has no other record.
    if (at === 0 && revision.number > 1 && service !== undefined) return false;
    return ![undefined, describe(revisions[at - 1])].includes(describe(revision));
  });

  const starts = changes.map((revision) => ({ revision, from: revision.at }));
  const isOlder = service && service.createdAt < (changes[0]?.at ?? Number.POSITIVE_INFINITY);
  const all = isOlder ? [{ revision: undefined, from: service.createdAt }, ...starts] : starts;
  return all.map((one, at) => ({ ...one, to: all[at + 1]?.from ?? Number.POSITIVE_INFINITY }));
}

/** Equal for two revisions in which the job does the same. Undefined if one lacks the job. */
function describeProgram(revision: StackRevision, key: string): string | undefined {
  const job = readServices(revision).find((service) => service.key === key);
  if (job === undefined) return undefined;
  const files = revision.files.filter((file) =>
    job[file.kind].some(({ source }) => source === file.key),
  );
  return JSON.stringify([job.image, job.container, files]);
}

function isWithin({ from, to }: Version, time: number): boolean {
  return time >= from && time < to;
}

function hasStarted({ nodeId, desired, status }: Task): boolean {
  return nodeId !== undefined && desired !== "ready" && status.state !== "rejected";
}

/** Only the last change of its state has a wall time. */
function getStartTime({ status, stateSince, runningSince = stateSince }: Task): number {
  return status.at - (stateSince - runningSince);
}
