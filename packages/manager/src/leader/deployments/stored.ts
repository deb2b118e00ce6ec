/**
 * Reads and writes the stored names, which older releases need and which differ from ours.
 *
 *   Here                      Stored
 *   the deployment            `release`, and the command `end-release`
 *   starts a rollback         `returns`
 *   a rollback's results      `undo`
 *   rolled back               `returned`, `removed` if it was new, `ran` for a job that started
 *   kept                      `stayed` with `isKept`
 *   blocked                   `stayed` without it
 */
import {
  type Deployment,
  type DeploymentChange,
  findLastFailure,
  getStepIndex,
  type Observations,
  type Stack,
  type UndoRow,
} from "@skein/common/model/stack";
import { omitUndefined } from "@skein/common/omit-undefined";
import { SHORT_TEXT_MAX } from "@skein/common/schema";
import type { Command, CommandOf } from "../../store/command.ts";

type Subject = { readonly stack: Stack; readonly deployment: Deployment };
type Outcome = CommandOf<"end-release">;
export type Steps = Outcome["steps"];

/** What a rollback does with one service. */
export type ServiceResult = Omit<UndoRow, "service">;

export const ROLLED_BACK: ServiceResult = { action: "returned" };

export function recordKept(reason: string): ServiceResult {
  return { ...recordBlocked(reason), isKept: true };
}

export function recordBlocked(reason: string): ServiceResult {
  return { action: "stayed", reason: reason.slice(0, SHORT_TEXT_MAX) };
}

export function wasRolledBack({ action }: ServiceResult): boolean {
  return action !== "stayed";
}

/** Those of the last deployment's rollback. Empty if it has had none. */
export function listResults({ stack }: Subject): readonly UndoRow[] {
  return findLastFailure(stack.revisions)?.undo ?? [];
}

/** False for a first deployment, a manual rollback, and `failure_action: pause` or `continue`. */
export function startsRollback({ returns }: DeploymentChange): boolean {
  return returns;
}

/** Without a failure, a deployment succeeds, or the supervision of its rollback ends. */
export function buildOutcome(
  { stack }: Subject,
  fields: { readonly [Key in keyof Outcome]?: Outcome[Key] | undefined },
): Command {
  const { id: stackId, version } = stack;
  return { kind: "end-release", stackId, version, steps: [], ...omitUndefined(fields) };
}

export function buildReport({ stack, deployment }: Subject, observed: Observations): Command {
  const index = getStepIndex(deployment);
  return { kind: "report-deployment", stackId: stack.id, index, observed };
}
