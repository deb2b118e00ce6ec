/** The problems of stacks whose release has failed, and the advice for their services. */
import type { ClusterProblem } from "@skein/common/api/status-response";
import { classifyProblem } from "@skein/common/model/problem-kinds";
import type { Service } from "@skein/common/model/service";
import {
  findLastFailure,
  findRollbackTarget,
  STACK_LABEL,
  type Stack,
} from "@skein/common/model/stack";
import type { ClusterView } from "../../store/view.ts";
import { findStack } from "../stack/types.ts";

/** Nobody may have watched the deployment, so its return is a problem until the next revision. */
export function findReturnProblems(stack: Stack): readonly ClusterProblem[] {
  const { service = "", reason, undo } = findLastFailure(stack.revisions) ?? {};
  if (undo === undefined) return [];
  const stayed = undo.flatMap((row) => (row.reason ? `${row.service} (${row.reason})` : []));
  const result =
    stayed.length > 0 ? `, and did not go back for ${stayed.join(", ")}` : " and was undone";
  return [
    {
      ...classifyProblem("update-failed", service),
      object: `service ${service}`,
      problem: `the release of stack ${stack.name} failed${result}: ${reason}`,
      remedy: formatRemedy(stack),
    },
  ];
}

/** Within a stack's release, a command for one service would leave the versions mixed. */
export function adaptRemedy(view: ClusterView, { spec }: Service, remedy: string): string {
  if (!/skein service (update|rollback|rm) /.test(remedy)) return remedy;
  const stack = findStack(view, spec.labels[STACK_LABEL] ?? "");
  const isInRelease = stack?.release?.changes.some(({ name }) => name === spec.name);
  return stack && isInRelease ? formatRemedy(stack) : remedy;
}

function formatRemedy({ name, revisions }: Stack): string {
  const fix = `fix the app or its Compose file and run skein stack deploy ${name}`;
  const target = findRollbackTarget(revisions);
  return target
    ? `${fix}, or settle on revision ${target.number}: skein stack rollback ${name}`
    : fix;
}
