/** The last lines of a deployment: what became of the stack and its site, and what to do next. */
import type { ApiService } from "@skein/common/api/objects";
import type { SiteResult } from "@skein/common/model/site";
import type { DeploymentFailure, UndoRow } from "@skein/common/model/stack";
import { staysRemoved } from "@skein/common/model/stack";
import type { RequestTally } from "@skein/common/model/trial";
import { compareNames } from "../../output/order.ts";
import { getServiceName } from "../shared/requests.ts";

export interface FailedDeployment {
  readonly stack: string;
  readonly failure: DeploymentFailure;
  /** The error's own line: "Cannot run service …". */
  readonly headline: string;
  /** The last good revision. Absent if there is none, or if this command changed nothing. */
  readonly target?: number | undefined;
  readonly site?: SiteResult | undefined;
  readonly requests?: RequestTally | undefined;
  /** The services that the deployment changed. Only read if it had no automatic rollback. */
  readonly changed?: readonly ApiService[];
  /** Why a service has not come up on its previous version. */
  readonly stuck?: string | undefined;
  /** `supervised`: the command stopped waiting before the cluster had finished. */
  readonly end?: "supervised" | "replaced" | undefined;
}

type Line = string | false | undefined;

export function describeFailure(failed: FailedDeployment): readonly string[] {
  const { stack, failure, headline, site, end } = failed;
  if (end === "replaced") {
    return [headline, `A later revision has replaced this one. Run: skein stack history ${stack}`];
  }

  // A service that keeps a failed version because of its volumes is the likeliest outage.
  const isSiteFirst = failure.undo?.some(({ hasWritten }) => hasWritten) === true;
  const siteLine = (isSiteFirst || site !== undefined) && describeSite(site);
  const lines: readonly Line[] = [
    isSiteFirst && siteLine,
    headline,
    ...(failure.undo ? describeRollback(failed, failure.undo) : describeStopped(failed)),
    !isSiteFirst && siteLine,
    describeRequests(failed.requests),
    end === "supervised" && "The cluster has not finished, so this may change. Run: skein status",
    ...(failure.undo ? adviseAfterRollback(failed, failure.undo) : adviseWhenStopped(failed)),
    adviseOnMonitor(failure),
  ];
  return lines.filter((line) => typeof line === "string");
}

function describeSite(site: SiteResult | undefined): string {
  if (site?.state === "answers") return `The site answers: ${site.seen}.`;
  if (site?.state === "fails") return `The site is down: ${site.seen}.`;
  return "Skein cannot tell whether the site is down. Check it now.";
}

/** Undefined if the site had no visitors, or was not watched. */
export function describeRequests(total: RequestTally | undefined): string | undefined {
  if (!total?.requests) return undefined;
  return `During the whole deployment, ${total.failures} of ${total.requests} requests failed.`;
}

function describeRollback(failed: FailedDeployment, rows: readonly UndoRow[]): readonly Line[] {
  const served = rows.filter((row) => row.hasServed && row.action !== "stayed" && !isRunJob(row));
  return [
    `${summarizeRollback(failed, rows)}:`,
    ...rows.map((row) => `  ${row.service} ${describeRow(row)}`),
    served.length > 0 &&
      `The undone version of ${listRows(served)} had served requests. ` +
        "Data written meanwhile may be in the new place or format.",
    failed.stuck && `The previous version has not come up. ${failed.stuck}`,
  ];
}

function summarizeRollback(failed: FailedDeployment, rows: readonly UndoRow[]): string {
  const { stack, failure, end } = failed;
  if (failure.wentForward) {
    return `The site did worse after the automatic rollback, so stack ${stack} went forward again`;
  }

  const verb = end === "supervised" ? "is being" : "was";
  if (rows.every(({ action }) => action !== "stayed")) return `Stack ${stack} ${verb} rolled back`;
  const hasMoved = rows.some(({ action }) => action === "returned" || action === "removed");
  return `Stack ${stack} ${hasMoved ? `${verb} partly` : "was not"} rolled back`;
}

const JOB_HAS_RUN = "ran, and its changes to data are not undone";

function describeRow(row: UndoRow): string {
  const { action, reason } = row;
  if (isRunJob(row)) return JOB_HAS_RUN;
  if (action === "removed") return "was new, and is removed";
  if (action === "returned")
    return `${row.isJob ? "did not run, and " : ""}is back on its previous version`;
  if (staysRemoved(row)) return `stays removed: ${reason}`;
  return `stays on the new version${reason ? `: ${reason}` : ""}`;
}

function isRunJob({ action, isJob, hasServed }: UndoRow): boolean {
  return action === "ran" || (isJob === true && hasServed === true);
}

function adviseAfterRollback(
  { stack, target }: FailedDeployment,
  rows: readonly UndoRow[],
): readonly Line[] {
  const stayed = rows.filter(({ action }) => action === "stayed");
  const movable = stayed.filter(({ isKept }) => !isKept);
  // Taking back a job's spec changes nothing that runs.
  const kept = stayed.filter(({ isKept, isJob }) => isKept && !isJob);
  const written = rows.filter(({ hasWritten }) => hasWritten);
  return [
    movable.length > 0 &&
      `If it is safe for ${listRows(movable)} to go back, run: skein stack rollback ${stack}`,
    written.length > 0 &&
      `If the volumes of ${listRows(written)} hold only uploads or static files, set ` +
        "deploy.update_config.failure_action: rollback to roll back automatically next time.",
    kept.length > 0 &&
      target !== undefined &&
      `The previous version of ${listRows(kept)} may no longer work with the data or settings. ` +
        `To go back anyway, run: skein stack rollback --to ${target} ${stack}`,
  ];
}

/** A first deployment has no other version, so there is nothing to tell apart. */
function describeStopped({ target, changed = [] }: FailedDeployment): readonly Line[] {
  const held = changed.filter(({ HeldChange }) => HeldChange !== undefined);
  const others = target === undefined ? [] : changed.filter((service) => !held.includes(service));
  const rows = others.map((service) => `  ${getServiceName(service)} ${describeService(service)}`);
  const names = held.map(getServiceName).sort(compareNames).join(", ");
  return [
    rows.length > 0 && "The stack had no automatic rollback:",
    ...rows.sort(compareNames),
    held.length > 0 &&
      `The deployment is held, and the previous version of ${names} keeps running.`,
    rows.length + held.length === 0 &&
      changed.length > 1 &&
      "The rollouts of the stack's other services go on.",
  ];
}

const UPDATE_TEXTS: Readonly<Record<string, string>> = {
  updating: "is still updating to the new version",
  paused: "has paused its update to the new version",
  rollback_started: "is going back to its previous version",
  rollback_paused: "has paused on its way back to its previous version",
  rollback_completed: "is back on its previous version",
};

function describeService({ UpdateStatus, ServiceStatus, JobStatus }: ApiService): string {
  if (JobStatus !== undefined && (ServiceStatus?.CompletedTasks ?? 0) > 0) return JOB_HAS_RUN;
  return UPDATE_TEXTS[UpdateStatus?.State ?? ""] ?? "is on the new version";
}

function adviseWhenStopped(failed: FailedDeployment): readonly Line[] {
  const { stack, failure, target, changed = [] } = failed;
  const isHeld = changed.some(({ HeldChange }) => HeldChange !== undefined);
  const undo = isHeld ? "cancel the deployment" : `roll back to revision ${target}`;
  return [
    `To see all its output, run: skein logs ${failure.service}`,
    target !== undefined && `To ${undo}, run: skein stack rollback ${stack}`,
  ];
}

function adviseOnMonitor({ cause, service }: DeploymentFailure): Line {
  if (cause === undefined) return undefined;
  const subject = cause === "site" ? "the changed services" : service;
  return (
    "To deploy it anyway, as for a maintenance page or a new login, " +
    `set deploy.update_config.monitor: 0s for ${subject}.`
  );
}

function listRows(rows: readonly UndoRow[]): string {
  return rows.map(({ service }) => service).join(", ");
}

/** A changed service that is not a job. */
export interface JudgedService {
  readonly name: string;
  readonly hasHealthCheck: boolean;
}

/** What a deployment that succeeded says about the site. */
export function describeSuccess(site: SiteResult, judged: readonly JudgedService[]): string {
  if (site.state === "answers") return describeSite(site);
  if (site.state === "fails") {
    return `warning: the site fails, but probably not because of this deployment: ${site.seen}`;
  }

  const unseen = `Skein saw ${site.seen}, so it judged`;
  const unchecked = judged.filter(({ hasHealthCheck }) => !hasHealthCheck).map(({ name }) => name);
  const evidence = unchecked.length < judged.length ? "crashes and health checks" : "only crashes";
  if (unchecked.length === 0) return `${unseen} ${evidence}.`;
  const names = unchecked.sort(compareNames).join(", ");
  return `${unseen} ${evidence}. To catch more, add a health check to ${names}.`;
}
