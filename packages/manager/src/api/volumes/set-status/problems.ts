/** The problems of sets, except those of off-site backups. No remedy loses data unasked. */

import type { ClusterProblem } from "@skein/common/api/status-response";
import { readLabel } from "@skein/common/model/labels/read";
import { classifyProblem, type ProblemKind } from "@skein/common/model/problem-kinds";
import type { Service } from "@skein/common/model/service";
import { parseSnapshotSchedule } from "@skein/common/model/snapshot-labels";
import type { RetiredCopy, VolumeSet } from "@skein/common/model/volume-set";
import { lastScheduleTime } from "@skein/common/schedule";
import { getRemainingMs } from "@skein/common/time";
import { isSetLabeled, isSetRemoved } from "../../../leader/volumes/sets/coverage.ts";
import { adviseSchedule } from "../../../leader/volumes/sets/groups.ts";
import { findSetMigration } from "../../../leader/volumes/sets/holds.ts";
import { listSetServices } from "../../../leader/volumes/sets/members.ts";
import { explainBarredStandby } from "../../../leader/volumes/sets/standby-place.ts";
import { toReportedSet } from "../../../leader/volumes/sets/standbys.ts";
import { readOffsitePlan } from "../../../store/backups/offsite-plan.ts";
import type { ClusterView } from "../../../store/view.ts";
import { describePlace } from "../../../store/volumes/place.ts";
import { formatShortDuration } from "../../explain/traffic.ts";
import { explainIneffectiveLabels } from "../snapshot-rules.ts";
import { offerCancel, offerDiscard, offerPromotion, offerSnapshot } from "./commands.ts";
import { explainUnavailableSet } from "./recovery.ts";

/** A snapshot is overdue this long after its time. */
const SNAPSHOT_GRACE_MS = 600_000;
/** The same while an attempt is running, since a first one copies everything. */
const RUNNING_SNAPSHOT_GRACE_MS = 3_600_000;
/** An operation may wait this long, as for a lease, before it counts as stuck. */
const OPERATION_GRACE_MS = 60_000;
/** How long a failed operation is reported, unless another one follows. */
const FAILED_OPERATION_SHOWN_MS = 3_600_000;
/** A retired copy is reported after this long, or at once if its disk is nearly full. */
const RETIRED_COPY_GRACE_MS = 7 * 86_400_000;

const OPERATION_NOUNS = { move: "move", promote: "promotion", restore: "restore" } as const;

type Issue = readonly [kind: ProblemKind, problem: string, remedy: string] | undefined;

interface Context {
  readonly view: ClusterView;
  readonly wall: number;
  readonly set: VolumeSet;
}

export function findSetProblems(
  view: ClusterView,
  services: readonly Service[],
  wall: number,
): readonly ClusterProblem[] {
  const ofSets = view.volumeSets.list().flatMap((stored) => {
    const set = toReportedSet(view, stored);
    const context = { view, wall, set };
    const issues = [
      findOlderDisk(context),
      findLostWrites(context),
      findOperationIssue(context),
      findSnapshotIssue(context),
      findStandbyIssue(context),
      findMismatch(context),
      set.retired.map((copy) => findRetiredIssue(context, copy)).find(Boolean),
    ];
    return issues.flatMap((issue) => toProblems(issue, "volume", set.volumes[0] ?? set.id));
  });
  const ofLabels = services.flatMap((service) =>
    toProblems(findLabelIssue(service), "service", service.spec.name),
  );
  return [...ofSets, ...ofLabels];
}

function toProblems(issue: Issue, noun: string, name: string): readonly ClusterProblem[] {
  if (issue === undefined) return [];
  const [kind, problem, remedy] = issue;
  return [{ ...classifyProblem(kind, name), object: `${noun} ${name}`, problem, remedy }];
}

/** Joins the sentences whose command is offered. Without any, the listing shows the obstacle. */
function formatOffers(...offers: (readonly [lead: string, command: string | undefined])[]): string {
  const sentences = offers.flatMap(([lead, command]) => (command ? `${lead}: ${command}` : []));
  return sentences.join(". ") || "skein volume ls";
}

/** An earlier release stored the label without checking it. */
function findLabelIssue({ spec }: Service): Issue {
  const text = spec.labels["skein.snapshot.schedule"];
  if (text === undefined) return undefined;
  const parsed = parseSnapshotSchedule(text);
  const found = parsed.ok
    ? explainIneffectiveLabels(spec)
    : {
        cause: `the label skein.snapshot.schedule is invalid: ${parsed.error}`,
        run: adviseSchedule(spec, "*/5 * * * *"),
      };
  return found && ["snapshot-failed", `it gets no snapshots, because ${found.cause}`, found.run];
}

function findSnapshotIssue({ view, wall, set }: Context): Issue {
  // A node that is down has a problem of its own, with the remedies.
  const places = [set.owner, set.standby].flatMap((place) => place ?? []);
  if (places.some((place) => describePlace(view, place).nodeState !== "ready")) return undefined;
  const takenAt = set.standby?.snapshot?.takenAt;
  const last =
    takenAt === undefined
      ? "it has no snapshot yet"
      : `its last snapshot is ${formatShortDuration(wall - takenAt)} old`;
  if (set.snapshotFailure !== undefined) {
    const [cause, ...advice] = set.snapshotFailure.error.split("\n");
    const retry = offerSnapshot(view, set);
    const now = retry === undefined ? [] : [`To try now: ${retry}`];
    const remedy = [...advice, "It tries again by itself.", ...now].join(" ");
    return ["snapshot-failed", `${last}, and the latest attempt failed: ${cause}`, remedy];
  }
  const graceMs = set.captures?.jobId ? RUNNING_SNAPSHOT_GRACE_MS : SNAPSHOT_GRACE_MS;
  const isOverdue = listSetServices(view, set).some(({ spec, updatedAt }) => {
    const schedule = readLabel(spec.labels, "skein.snapshot.schedule");
    if (schedule === undefined) return false;
    if (takenAt === undefined) return wall - graceMs > Math.max(set.createdAt, updatedAt);
    // `verifiedAt` is reset when a schedule returns. Nothing was due while there was none.
    const since = Math.max(takenAt, set.captures?.verifiedAt ?? wall);
    return since < (lastScheduleTime(schedule, wall - graceMs) ?? 0) - CLOCK_SKEW_MS;
  });
  if (!isOverdue || set.operation !== undefined) return undefined;
  const remedy = offerSnapshot(view, set) ?? "skein volume ls";
  return ["snapshot-overdue", `${last}, although one is due by its schedule`, remedy];
}

/** A snapshot has the time of its node, which may be behind the leader's. */
const CLOCK_SKEW_MS = 60_000;

function findStandbyIssue({ view, set }: Context): Issue {
  const { standby, owner, operation } = set;
  if (standby === undefined || owner === undefined || operation !== undefined) return undefined;
  const { node, nodeState } = describePlace(view, standby);
  if (nodeState !== "ready") {
    const remove = `skein node rm --force ${standby.nodeId.slice(0, 12)}`;
    const remedy =
      `bring ${node} back. The standby moves for the next backup, within an hour, ` +
      `or after: ${remove}`;
    return ["standby-unavailable", `its standby's node ${node} is ${nodeState}`, remedy];
  }
  const barred = explainBarredStandby(view, set);
  if (barred && set.nextStandby === undefined) return ["standby-unavailable", ...barred];
  // An automatic standby is there for the backups, and `skein backup --status` has its limits.
  if (!isSetLabeled(view, set)) return undefined;
  // One server with off-site backups is a complete setup.
  const isAccepted = view.nodes.list().length === 1 && readOffsitePlan(view) !== undefined;
  if (standby.nodeId !== owner.nodeId || isAccepted) return undefined;
  return [
    "standby-unavailable",
    `its standby is on the same node, ${node}, so both are lost with that disk`,
    "activate or add another node (skein swarm join-token worker), and the standby moves there. " +
      "With one node, send backups off site: skein backup --help",
  ];
}

function findOlderDisk({ view, set }: Context): Issue {
  const copy = set.retired.find(({ isNewer, discard }) => isNewer && !discard);
  if (copy === undefined) return undefined;
  return [
    "volume-outdated",
    `its disk went back in time, and the retired standby on ${copy.nodeName} has newer data`,
    formatOffers(
      ["to use that data", offerPromotion(view, set, copy.id)],
      ["To give it up", offerDiscard(view, set, copy.id)],
    ),
  ];
}

function findLostWrites({ view, set }: Context): Issue {
  const copy = set.retired.findLast(({ hasLostWrites, discard }) => hasLostWrites && !discard);
  if (copy === undefined) return undefined;
  const id = copy.id.slice(0, 12);
  const { node, nodeState } = describePlace(view, copy);
  const problem = `its retired copy ${id} on ${node} may have writes that the volume lacks`;
  if (nodeState !== "ready") {
    return ["volume-writes-lost", problem, `to get at them, bring ${node} back`];
  }

  const remedy = formatOffers(
    ["to save its files", `skein volume backup --copy ${id} ${copy.volumes[0]?.name} FILE`],
    ["To use it in place of the present files", offerPromotion(view, set, copy.id)],
    ["Once you no longer need it", offerDiscard(view, set, copy.id)],
  );
  return ["volume-writes-lost", problem, remedy];
}

function findMismatch({ view, set }: Context): Issue {
  const warning = set.captures?.warning;
  if (warning === undefined) return undefined;
  const retry = offerSnapshot(view, set);
  const advice = retry === undefined ? "" : `, so take a new one: ${retry}`;
  const remedy = `check the disks of both nodes. Earlier snapshots may have the damage${advice}`;
  return ["snapshot-mismatch", warning.error.replaceAll("\n", " "), remedy];
}

function findOperationIssue({ view, wall, set }: Context): Issue {
  const { operation, lastOperation: last } = set;
  if (operation === undefined) {
    if (last?.error === undefined || last.isCancelled) return undefined;
    if (getRemainingMs(last.endedAt, FAILED_OPERATION_SHOWN_MS, wall) === 0) return undefined;
    const [cause, ...advice] = last.error.split("\n");
    // The planner may refuse by now what the error advised.
    const current = advice.filter((line) => !line.includes("skein volume promote"));
    const remedy = current.join(" ") || `skein timeline ${set.volumes[0]}`;
    return [
      "volume-operation-failed",
      `its ${OPERATION_NOUNS[last.kind]} failed: ${cause}`,
      remedy,
    ];
  }
  const { kind, startedAt, waitingFor, failure } = operation;
  const why = failure ? `fails: ${failure.error}` : waitingFor && `waits for ${waitingFor}`;
  if (why === undefined) return undefined;

  // Only the user can tell whether a migration hangs, so that wait is reported at once.
  const awaitsMigration = kind === "move" && findSetMigration(view, set, view.time) !== undefined;
  if (!awaitsMigration && getRemainingMs(startedAt, OPERATION_GRACE_MS, wall) > 0) return undefined;

  const since = formatShortDuration(Math.max(0, wall - startedAt));
  const cancel = offerCancel(view, set);
  return [
    "volume-operation-stuck",
    `its ${OPERATION_NOUNS[kind]} began ${since} ago, and ${why.replaceAll("\n", " ")}`,
    `it continues by itself once that is resolved${cancel ? `. To give up: ${cancel}` : ""}`,
  ];
}

function findRetiredIssue({ view, wall, set }: Context, copy: RetiredCopy): Issue {
  const node = view.nodes.get(copy.nodeId);
  const isWanted = !isSetRemoved(view, set) || listSetServices(view, set).length > 0;
  const mayBeNeeded = isWanted && explainUnavailableSet(view, set);
  if (node?.status.state !== "ready" || mayBeNeeded) return undefined;
  const id = copy.id.slice(0, 12);
  const where = `its retired copy ${id} on ${describePlace(view, copy).node}`;
  const remedy = formatOffers(["if you no longer need it", offerDiscard(view, set, copy.id)]);
  if (copy.discardFailure !== undefined) {
    return ["retired-copy", `${where} was not deleted: ${copy.discardFailure.error}`, remedy];
  }
  const isShort = (node.description.diskLow ?? node.description.diskFull) !== undefined;
  const ageMs = wall - copy.retiredAt;
  if (copy.discard !== undefined || (!isShort && ageMs < RETIRED_COPY_GRACE_MS)) return undefined;
  return ["retired-copy", `${where} has taken up room for ${formatShortDuration(ageMs)}`, remedy];
}
