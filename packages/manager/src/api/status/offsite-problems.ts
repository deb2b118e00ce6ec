/** The problems and gauges of off-site backups. */
import type { ClusterProblem } from "@skein/common/api/status-response";
import type { Metrics } from "@skein/common/io/metrics";
import { describeRecovery } from "@skein/common/model/anonymous-copy";
import { BACKUP_SCHEDULE_OFF } from "@skein/common/model/backup-schedule";
import { OFFSITE_SECRET } from "@skein/common/model/offsite";
import { classifyProblem, type ProblemKind } from "@skein/common/model/problem-kinds";
import { nextScheduleTime } from "@skein/common/schedule";
import { isStoppedByWriter } from "../../backups/backup-state.ts";
import {
  adviseDownOwner,
  describeLoss,
  explainDeferral,
  listDataPlaces,
} from "../../backups/data-list.ts";
import { acceptsLoss, type DataPlace, listReportedMounts } from "../../backups/mount-list.ts";
import {
  findLastUpload,
  type OffsitePlan,
  readOffsitePlan,
} from "../../store/backups/offsite-plan.ts";
import { nodeName } from "../../store/node-name.ts";
import { isRehearsal } from "../../store/rehearsal.ts";
import type { ClusterView } from "../../store/view.ts";

const HOUR_MS = 3_600_000;
/** A backup is overdue this long after its time. It allows for a long upload and some retries. */
const OVERDUE_MS = 2 * HOUR_MS;

const RETRY = "it tries again by itself. To try now, run: skein backup --now";

type Subject = Pick<ClusterProblem, "object"> & { readonly name: string };
const CLUSTER: Subject = { object: "cluster", name: "cluster" };

export function findOffsiteProblems(view: ClusterView, wall: number): readonly ClusterProblem[] {
  const plan = readOffsitePlan(view);
  if (plan === undefined) {
    const cron = view.cluster?.labels?.["skein.backup.offsite"] ?? BACKUP_SCHEDULE_OFF;
    const risks = listRisks(listReportedMounts(view).filter(({ lostWith }) => lostWith));
    if (cron === BACKUP_SCHEDULE_OFF || isRehearsal(view)) return risks;
    const text =
      "no off-site backups are written: their destination or schedule is missing\n" +
      "set it again with skein backup --to, or use --to off";
    return [toProblem("offsite-failed", CLUSTER, text), ...risks];
  }
  const since = view.secretByName(OFFSITE_SECRET)?.createdAt ?? wall;
  const saved = findLastUpload(view);
  const problems = view.nodes.list().flatMap((node) => {
    const { settings, error } = node.offsite ?? {};
    if (node.manager === undefined || settings !== plan.id || error === undefined) return [];
    const subject = { object: `node ${nodeName(node)}`, name: nodeName(node) };
    return toProblem("offsite-failed", subject, `it cannot back up the cluster off site: ${error}`);
  });
  const addHistory = (subject: Subject, history: History): void => {
    const age = describeOverdue(plan, history, wall);
    if (age !== undefined) problems.push(toProblem("offsite-overdue", subject, age));
    const { warning, loss } = history;
    const text = loss ?? (warning && `its off-site backup succeeded, but ${warning}`);
    if (text) problems.push(toProblem("offsite-fault", subject, text, INSPECT));
  };
  addHistory(CLUSTER, { savedAt: saved?.at, since, warning: saved?.warning });
  const places = listDataPlaces(view, wall);
  for (const { item, set } of places) {
    if (set === undefined || isStoppedByWriter(set)) continue;
    const { name, node } = item;
    const subject = { object: `volume ${name}`, name };
    const { offsite, offsiteFailure, snapshotFailure, backups, createdAt } = set;
    // A failed snapshot has a problem of its own.
    const error =
      offsiteFailure?.error ?? (item.state === "failed" && !snapshotFailure && item.reason);
    if (error) {
      const text = `the off-site backup of its copy on ${node} failed: ${error}`;
      problems.push(toProblem("offsite-failed", subject, text, adviseDownOwner(view, set)));
    }
    addHistory(subject, {
      // While snapshots fail, each backup only confirms the same old one.
      savedAt: snapshotFailure ? offsite?.takenAt : offsite?.savedAt,
      since: Math.max(since, createdAt),
      warning: backups?.warning?.error,
      loss: describeLoss(set, wall),
      cause: snapshotFailure ? "its snapshots fail" : explainDeferral(view, set),
    });
  }
  return [...problems, ...listRisks(places)];
}

const INSPECT =
  "backups repair damage by themselves. Look for its cause at the destination, " +
  "and run: skein backup --verify";

interface History {
  readonly savedAt: number | undefined;
  /** When the first backup became due. */
  readonly since: number;
  readonly warning: string | undefined;
  readonly loss?: string | undefined;
  readonly cause?: string | undefined;
}

function describeOverdue(plan: OffsitePlan, history: History, wall: number): string | undefined {
  const { savedAt, since, cause } = history;
  const due = savedAt === undefined ? since : (nextScheduleTime(plan.schedule, savedAt) ?? wall);
  if (wall - due < OVERDUE_MS) return undefined;
  const hours = Math.floor((wall - (savedAt ?? since)) / HOUR_MS);
  const text = `no off-site backup of it has succeeded for ${hours} hours`;
  return `${text}${cause === undefined ? "" : `: ${cause}`}\nskein backup --status`;
}

function listRisks(places: readonly DataPlace[]): readonly ClusterProblem[] {
  return places.flatMap(({ item: { name, node, reason = "" }, isAtRisk, accept, lostWith }) => {
    if (!isAtRisk) return [];
    const label = `\nTo accept this, label its service skein.backup.uncovered=${accept}`;
    const text = reason.replace("; ", "\n") + (accept ? label : "");
    const subject = { object: `volume ${name}`, name };
    if (lostWith) return toProblem("volume-anonymous", subject, `on ${node}, ${text}`);
    const cause = `its copy on ${node} is not backed up off site: ${text}`;
    return toProblem("volume-uncovered", subject, cause);
  });
}

/** No command prints a warning for a crash or an automatic rollback. */
export function findRetiredDataProblems(view: ClusterView): readonly ClusterProblem[] {
  return view.nodes.list().flatMap((node) =>
    (node.description.retiredMounts ?? []).flatMap((name) => {
      const spec = view.serviceByName(name.split(":")[0] ?? "")?.spec;
      if (spec === undefined || acceptsLoss(spec, name)) return [];
      const text =
        `an ended task left data on ${nodeName(node)}, which is deleted after a week\n` +
        `${describeRecovery(name)}\nIf it is not needed, use skein volume discard`;
      return toProblem("volume-left-behind", { object: `volume ${name}`, name }, text);
    }),
  );
}

/** The lines after the first of `text` are the remedy. */
function toProblem(
  kind: ProblemKind,
  { object, name }: Subject,
  text: string,
  otherwise = RETRY,
): ClusterProblem {
  const [problem = "", ...lines] = text.split("\n");
  const remedy = lines.map((line) => line.replace(/\.$/, "")).join(". ") || otherwise;
  return { ...classifyProblem(kind, name), object, problem, remedy };
}

export function reportOffsiteMetrics(metrics: Metrics, view: ClusterView): void {
  const plan = readOffsitePlan(view);
  if (plan === undefined) return;
  metrics.gauge("skein_offsite_cluster_timestamp_seconds", (findLastUpload(view)?.at ?? 0) / 1000);
  // Only the notes depend on the time.
  const places = listDataPlaces(view, 0);
  for (const { item } of places) {
    const { name: volume, node, state, takenAt = 0 } = item;
    if (state === "uncovered") continue;
    metrics.gauge("skein_offsite_volume_timestamp_seconds", takenAt / 1000, { volume, node });
  }
  const uncovered = places.filter(({ isLeftOut }) => isLeftOut);
  metrics.gauge("skein_offsite_uncovered_volumes", uncovered.length);
}
