/** The problems of stacks whose deployment has failed, and the advice for their services. */
import type { ClusterProblem } from "@skein/common/api/status-response";
import { classifyProblem } from "@skein/common/model/problem-kinds";
import type { Service } from "@skein/common/model/service";
import {
  type DeploymentFailure,
  findLastFailure,
  findRollbackTarget,
  isSupervised,
  STACK_LABEL,
  type Stack,
  staysRemoved,
  type UndoRow,
} from "@skein/common/model/stack";
import type { ClusterView } from "../../store/view.ts";
import { findStack } from "../stack/types.ts";

/** Nobody may have watched the deployment, so its failure is a problem until the next revision. */
export function findDeploymentProblems(stack: Stack): readonly ClusterProblem[] {
  const failure = findLastFailure(stack.revisions);
  // Any other failure is still in place, and its service reports it.
  if (!failure?.undo && failure?.cause !== "site") return [];

  const { service, reason, undo = [] } = failure;
  const facts = [
    `the deployment of stack ${stack.name} failed${describeResult(stack, failure)}: ${reason}`,
    ...undo.flatMap(describeRow),
  ];
  return [
    {
      ...classifyProblem("update-failed", service),
      object: `service ${service}`,
      problem: facts.join("; "),
      remedy: formatRemedy(stack),
    },
  ];
}

function describeResult(stack: Stack, { undo = [], wentForward }: DeploymentFailure): string {
  if (wentForward) return ", and went forward again because the site did worse after the rollback";
  const hasStayed = undo.some(({ action }) => action === "stayed");
  const hasMoved = undo.some(({ action }) => action === "returned" || action === "removed");
  if (undo.length === 0 || (hasStayed && !hasMoved)) return "";
  const verb = isSupervised(stack) ? "is being" : "was";
  return ` and ${verb} ${hasStayed ? "partly " : ""}rolled back`;
}

/** Only what a rollback of everything would not imply. */
function describeRow(row: UndoRow): readonly string[] {
  const { service, action, reason, isJob, hasServed } = row;
  if (action === "ran" || (isJob && hasServed)) return [`${service} ran, which is not undone`];
  if (action !== "stayed") return [];
  const state = staysRemoved(row) ? "removed" : "on the new version";
  return [`${service} stays ${state}${reason ? ` (${reason})` : ""}`];
}

/** The lines of `explain` for a service that its stack's failed deployment changed. */
export function explainDeployment(view: ClusterView, { spec }: Service): readonly string[] {
  const stack = findStack(view, spec.labels[STACK_LABEL] ?? "");
  const failure = stack && findLastFailure(stack.revisions);
  if (stack === undefined || failure === undefined) return [];

  const isAffected = [failure, ...(failure.undo ?? [])].some(
    ({ service }) => service === spec.name,
  );
  const problems = isAffected ? findDeploymentProblems(stack) : [];
  return problems.flatMap(({ problem, remedy }) => [problem, remedy]);
}

/** Within a stack's deployment, a command for one service would leave the versions mixed. */
export function findStackRemedy(
  view: ClusterView,
  { spec }: Service,
): Pick<ClusterProblem, "remedy" | "isCommand"> | undefined {
  const stack = findStack(view, spec.labels[STACK_LABEL] ?? "");
  const isChanged = stack?.release?.changes.some(({ name }) => name === spec.name);
  return stack && isChanged ? { remedy: formatRemedy(stack), isCommand: false } : undefined;
}

/** A rollback without `--to` takes back what stayed, except what was kept as the safer version. */
function formatRemedy({ name, revisions }: Stack): string {
  const fix = `fix the app or its Compose file and run skein stack deploy ${name}`;
  const target = findRollbackTarget(revisions)?.number;
  if (target === undefined) return fix;

  const { undo = [] } = findLastFailure(revisions) ?? {};
  const stayed = undo.filter(({ action }) => action === "stayed");
  const movable = stayed.filter(({ isKept }) => !isKept).map(({ service }) => service);
  const rollback = `skein stack rollback ${name}`;
  if (stayed.length === 0) return `${fix}, or settle on revision ${target}: ${rollback}`;
  if (movable.length > 0) return `${fix}, or take back ${movable.join(", ")}: ${rollback}`;
  const full = `skein stack rollback --to ${target} ${name}`;
  return `${fix}, or go back to revision ${target}, which may no longer work: ${full}`;
}
