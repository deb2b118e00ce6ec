/** Decides which migrations a volume's data lacks when it goes back in time, and what helps. */
import type { MigrationReport } from "@skein/common/api/volume-set-responses";
import { findLastFailure, isGoodRevision, type Stack } from "@skein/common/model/stack";
import type { ClusterView } from "../../../store/view.ts";
import { type Candidate, listCandidates } from "./candidates.ts";
import { listRuns, type MigrationRun } from "./runs.ts";

/** The clocks of two nodes are assumed to differ by no more than this. */
export const MIGRATION_DOUBT_MS = 5000;

export interface MigrationQuery {
  readonly volumes: readonly string[];
  /** The wall time of the data, if it is known. */
  readonly since: number | undefined;
  /** When the data went back, if it has. What began later ran on it. */
  readonly until?: number | undefined;
}

type Verdict = "ran" | "ended" | "failed" | "running" | "close" | "unknown";

interface Finding {
  readonly job: Candidate;
  readonly run: MigrationRun;
  readonly verdict: Verdict;
}

export function buildMigrationReport(view: ClusterView, query: MigrationQuery): MigrationReport {
  const { volumes, since, until = Number.POSITIVE_INFINITY } = query;
  const findings = listCandidates(view, volumes).flatMap((job) => {
    const stack = view.stacks.list().find(({ name }) => name === job.stack);
    return listRuns(view, job, stack, until).flatMap((run) => {
      // A job that mounts the volume has the snapshot's clock, and is captured just after its run.
      const verdict = judgeRun(run, since, job.link === "mounts" ? 0 : MIGRATION_DOUBT_MS);
      return verdict === undefined ? [] : { job, run, verdict };
    });
  });

  const stacks = view.stacks.list().flatMap((stack) => {
    const own = findings.filter(({ job }) => job.stack === stack.name);
    return own.length === 0 ? [] : adviseStack(stack, own, since);
  });

  // A rollback has given the job its earlier version, which the data already has.
  const isUndone = ({ stack, service }: Candidate): boolean =>
    service?.job?.restored === true && stacks.some(({ name, isBack }) => name === stack && isBack);
  const reruns = findings.flatMap(({ job }) => (job.service && !isUndone(job) ? job.name : []));
  return { migrations: findings.map(describeFinding), reruns: [...new Set(reruns)], stacks };
}

/** Undefined if the data has the run. */
export function judgeRun(
  run: MigrationRun,
  since: number | undefined,
  doubtMs: number,
): Verdict | undefined {
  const { state, startedAt, endedAt, endedBy } = run;
  if (state === "running") return "running";
  if (since === undefined) return "unknown";
  if (endedBy <= since - doubtMs) return undefined;
  if (state === "unrecorded") return "unknown";

  // The data lacks at least the end of the run.
  const hasEndedLater = (endedAt ?? startedAt) > since + doubtMs;
  if (hasEndedLater && state === "failed") return "failed";
  if (hasEndedLater) return startedAt > since + doubtMs ? "ran" : "ended";

  const isClose = endedAt !== undefined || startedAt > since - doubtMs;
  return isClose ? "close" : "unknown";
}

function adviseStack(
  { name, revisions }: Stack,
  findings: readonly Finding[],
  since = 0,
): MigrationReport["stacks"][number] {
  const isHistoryShort = revisions.some(
    ({ number, at }, index) => at > since && number - 1 !== (revisions[index - 1]?.number ?? 0),
  );

  // A run that is only in doubt must not take the rollback further than the likely ones need.
  const runs = findings.map(({ run }) => run);
  const likely = runs.filter(
    ({ state, startedAt, endedAt = 0 }) =>
      state === "running" || startedAt > since || endedAt > since + MIGRATION_DOUBT_MS,
  );
  const first = Math.min(...(likely.length > 0 ? likely : runs).map((run) => run.revision ?? 0));

  // A revision from after the data may need a migration that the history has dropped.
  const target = revisions
    .filter(({ number, at }) => number < first && !(isHistoryShort && at > since))
    .findLast(isGoodRevision);
  if (target === undefined) return { name, isHistoryShort, isBack: false };

  const hasStayed = findLastFailure(revisions)?.undo?.some(({ action }) => action === "stayed");
  const isBack = revisions.at(-1)?.compose === target.compose && !hasStayed;
  return { name, isHistoryShort, isBack, rollbackTo: target.number };
}

function describeFinding({ job, run, verdict }: Finding): MigrationReport["migrations"][number] {
  return {
    service: job.name,
    ...(job.stack !== undefined && { stack: job.stack }),
    ...(run.revision !== undefined && { revision: run.revision }),
    verdict,
    link: job.link,
  };
}
