/**
 * Reduces what the server sends to a read-only link. `shown-to-link.ts` lists the fields. This file
 * decides by kind about the texts that may name a secret or config, or quote a label's value.
 */
import { filterJson } from "@skein/common/api/shown/json-filter";
import { show } from "@skein/common/api/shown/rule";
import type { ProblemKind } from "@skein/common/model/problem-kinds";
import type { DashboardServerMessage } from "@skein/dashboard/calls";
import type { AlertWebhook, ResourceKind, ResourceList } from "@skein/dashboard/details";
import type { DashboardCluster, DashboardProblem } from "@skein/dashboard/protocol";
import { type ReadOnlyCall, SHOWN_ANNOUNCEMENT, SHOWN_ANSWERS } from "./shown-to-link.ts";

const HIDDEN = "(hidden)";
const STATUS_REMEDY = "Run: skein status";

/**
 * - `shown`: all of the problem.
 * - `no-remedy`: its remedy may copy a node's labels.
 * - `effect` replaces a text that may name a secret or a config.
 * - `hidesSubject`: its subject may be a secret or a config.
 */
type ProblemView =
  | "shown"
  | "no-remedy"
  | { readonly effect?: string; readonly hidesSubject?: true };

const PROBLEM_VIEWS = {
  ...show(
    "no-majority split-brain manager-unreachable majority-on-one-machine manager-without-vote",
    "outage rehearsal root-rotation-blocked alert-undelivered limit-reached path-unprotected",
    "backup-failed offsite-failed offsite-overdue offsite-fault",
    "node-copied node-degraded drain-waiting path-dead firewall-blocking link-unstable",
    "out-of-memory processes-exhausted process-stalled proxy-restarted pool-exhausted",
    "disk-unmounted disk-failed disk-full disk-low record-unreadable",
    "update-failed update-waiting crash-loop requests-failing job-failed",
    "task-failed task-rejected task-pending task-not-serving",
    "volume-anonymous volume-left-behind volume-evicted volume-uncovered volume-unavailable",
    "volume-split volume-overlap volume-outdated volume-writes-lost retired-copy",
    "volume-operation-failed volume-operation-stuck standby-unavailable",
    "snapshot-failed snapshot-overdue snapshot-mismatch",
    "certificate-not-issued certificate-not-renewed",
  ),
  "node-down": "no-remedy",
  "label-ignored": { effect: "one of its labels has no effect", hidesSubject: true },
  "certificate-expiring": { hidesSubject: true },
  "certificate-expired": { hidesSubject: true },
  "certificate-unusable": { effect: "its TLS connections can fail" },
  "authentication-unavailable": { effect: "requests that need a password are refused" },
} satisfies Record<ProblemKind, ProblemView>;

/** The objects whose names a link sees. */
const SHOWN_OBJECTS = ["cluster", "node", "service", "container", "network", "volume", "webhook"];

const SHOWN_RESOURCES: readonly ResourceKind[] = [
  "volumes",
  "backups",
  "images",
  "networks",
  "certificates",
];

export function isReadOnlyCall(name: string): name is ReadOnlyCall {
  return Object.hasOwn(SHOWN_ANSWERS, name);
}

export function isShownResource(kind: ResourceKind): boolean {
  return SHOWN_RESOURCES.includes(kind);
}

export function toReadOnlyAnswer(call: ReadOnlyCall, value: unknown): unknown {
  return JSON.parse(filterJson(JSON.stringify(value), SHOWN_ANSWERS[call]));
}

export function encodeReadOnlyMessage(message: DashboardServerMessage): string {
  // `toReadOnlyAnswer` has filtered an answer's value, and the only stream of a link is a log.
  if (message.kind === "answer" || message.kind === "output") return JSON.stringify(message);
  return filterJson(JSON.stringify(withShownProblems(message)), SHOWN_ANNOUNCEMENT);
}

function withShownProblems(message: DashboardServerMessage): DashboardServerMessage {
  const reduce = (cluster: DashboardCluster): DashboardCluster => ({
    ...cluster,
    problems: cluster.problems.map(toShownProblem),
  });
  if (message.kind === "welcome") {
    return { ...message, state: { ...message.state, cluster: reduce(message.state.cluster) } };
  }
  if (message.kind !== "change" || message.cluster === undefined) return message;
  return { ...message, cluster: reduce(message.cluster) };
}

/** A newer manager may report a kind that is unknown here. */
function findProblemView(kind: string): ProblemView | undefined {
  return Object.hasOwn(PROBLEM_VIEWS, kind) ? PROBLEM_VIEWS[kind as ProblemKind] : undefined;
}

function toShownProblem(problem: DashboardProblem): DashboardProblem {
  const [noun = ""] = problem.object.split(" ");
  const isNamed = SHOWN_OBJECTS.includes(noun);
  const reduced = {
    ...problem,
    object: isNamed ? problem.object : `${noun} ${HIDDEN}`,
    remedy: STATUS_REMEDY,
  };

  // Only a finding about the whole cluster comes without a kind.
  const isFinding = problem.kind === undefined && noun === "cluster";
  const view = isFinding ? "shown" : findProblemView(problem.kind ?? "");
  if (view === undefined) return { ...reduced, text: "its details are hidden on this link" };
  if (typeof view === "object") return { ...reduced, text: view.effect ?? problem.text };
  if (view === "no-remedy" && problem.suggestsStart !== true) return reduced;
  return isNamed ? problem : reduced;
}

export function toShownWebhook(webhook: AlertWebhook): AlertWebhook {
  const firing = webhook.firing.map(({ kind, subject }) => {
    const view = findProblemView(kind);
    const isShown = typeof view === "object" ? view.hidesSubject !== true : view !== undefined;
    return { kind, subject: isShown ? subject : HIDDEN };
  });
  return { ...webhook, firing };
}

/** An automatic certificate is listed by its domain, and any other by its secret. */
export function toShownCertificates(list: ResourceList): ResourceList {
  const rows = list.rows.map((row, at) => ({
    ...row,
    id: String(at),
    name: row.type === "automatic" ? row.name : HIDDEN,
  }));
  return { ...list, rows };
}
