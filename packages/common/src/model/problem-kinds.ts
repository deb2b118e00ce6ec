/** The kinds of problems that a cluster reports. Programs match on them, so they never change. */

/** `critical`: something has failed. `warning`: something is degraded, or will fail later. */
export type ProblemSeverity = "critical" | "warning";

export const PROBLEM_SEVERITIES = {
  "no-majority": "critical",
  "split-brain": "critical",
  "manager-unreachable": "warning",
  "majority-on-one-machine": "warning",
  outage: "critical",
  rehearsal: "warning",
  "root-rotation-blocked": "warning",
  "backup-failed": "warning",
  "offsite-failed": "warning",
  "offsite-overdue": "critical",
  "offsite-fault": "warning",
  "volume-anonymous": "warning",
  "volume-left-behind": "warning",
  "volume-evicted": "warning",
  "volume-uncovered": "warning",
  "alert-undelivered": "warning",
  "node-down": "critical",
  "node-copied": "critical",
  "node-degraded": "warning",
  "drain-waiting": "warning",
  "path-dead": "critical",
  "firewall-blocking": "critical",
  "out-of-memory": "critical",
  "processes-exhausted": "critical",
  "proxy-restarted": "warning",
  "pool-exhausted": "warning",
  "disk-unmounted": "critical",
  "disk-failed": "critical",
  "disk-full": "critical",
  "disk-low": "warning",
  "manager-without-vote": "warning",
  "link-unstable": "warning",
  "record-unreadable": "warning",
  "process-stalled": "warning",
  "label-ignored": "warning",
  "limit-reached": "warning",
  "update-failed": "critical",
  "update-waiting": "warning",
  "crash-loop": "critical",
  "requests-failing": "critical",
  "job-failed": "critical",
  "task-failed": "critical",
  "task-rejected": "critical",
  "task-pending": "warning",
  "task-not-serving": "warning",
  "authentication-unavailable": "critical",
  "path-unprotected": "warning",
  "volume-unavailable": "critical",
  "volume-split": "warning",
  "volume-overlap": "warning",
  "snapshot-failed": "warning",
  "snapshot-overdue": "warning",
  "volume-outdated": "critical",
  "snapshot-mismatch": "warning",
  "standby-unavailable": "warning",
  "volume-operation-failed": "warning",
  "volume-operation-stuck": "warning",
  "retired-copy": "warning",
  "volume-writes-lost": "warning",
  "certificate-unusable": "critical",
  "certificate-not-issued": "critical",
  "certificate-not-renewed": "warning",
  "certificate-expiring": "warning",
  "certificate-expired": "critical",
} as const satisfies Record<string, ProblemSeverity>;

export type ProblemKind = keyof typeof PROBLEM_SEVERITIES;

export interface ProblemClass {
  readonly kind: ProblemKind;
  readonly subject: string;
  readonly severity: ProblemSeverity;
}

/** `subject` names the node, service, secret, volume or domain, or is "cluster". */
export function classifyProblem(kind: ProblemKind, subject: string): ProblemClass {
  return { kind, subject, severity: PROBLEM_SEVERITIES[kind] };
}
