/**
 * Supervises the version of a superseded deployment, which stays in force while the changes of the
 * next one are held. It is judged by the same rules, and goes back without disturbing the next one.
 *
 * Invariant L8: this removes no service, touches no job, and discards no held change.
 */
import type { ServiceSpec } from "@skein/common/model/service";
import type { DeploymentChange, DeploymentFailure, UndoRow } from "@skein/common/model/stack";
import type { CommandOf } from "../../store/command.ts";
import type { ControllerContext } from "../../store/decision.ts";
import { getRolloutInForce } from "../orchestrator/rollout.ts";
import { findSpecBefore, isReplacedBy, isSameVersion, withEngineFields } from "./changes.ts";
import { decideRollback } from "./decide-rollback.ts";
import { describeServiceFailure, describeSiteFailure } from "./failures.ts";
import { findFailedService, type Wait, wait } from "./judge.ts";
import { judgeSite } from "./judge-site.ts";
import { awaitsReturn, type DeploymentState, type ServiceProgress } from "./observe.ts";
import { listFinishing, planChange } from "./plan-rollback.ts";

type Plan = Pick<CommandOf<"end-release">, "failure" | "superseded" | "steps">;

/** The stack as if the held changes did not exist. Undefined if no superseded version can fail. */
export function observeSuperseded(state: DeploymentState): DeploymentState | undefined {
  const [previous, last] = state.stack.revisions.slice(-2);
  if (previous?.outcome !== "superseded" || last?.outcome !== "deploying") return undefined;

  const services = [...state.services, ...state.leaving]
    .filter(({ service }) => service.job === undefined)
    .map((row) => readVersionInForce(state, row));
  if (!services.some(({ rollsBack }) => rollsBack)) return undefined;
  return { ...state, services, leaving: [], withdrawals: [] };
}

function readVersionInForce(state: DeploymentState, row: ServiceProgress): ServiceProgress {
  const { view, now, deployment } = state;
  const { service, change, isHeld } = row;
  const rollout = getRolloutInForce(view, service, now);
  const before = findSpecBefore(service, change) ?? findRenamedSpec(state, change);

  const hasJustFailed = rollout.cause === "rolled-back" && service.specIndex > deployment.index;
  const hasStarted = change.isInherited && service.held?.isStarted !== false;
  const isInForce = hasStarted && (hasJustFailed || !isSameVersion(before, service.spec));
  const isOpen = deployment.superseded?.finishing.includes(change.name) ?? true;
  const inForce = { ...row, isHeld: false, rollsBack: false };
  if (!isInForce || !isOpen) {
    return { ...inForce, rollout: rollout.current ?? rollout, isAdvancing: false };
  }

  const versions = { ...change, spec: service.spec, ...(before && { before }) };
  const progress = { ...inForce, isAdvancing: true, rollout, change: versions };
  if (!isHeld || before === undefined) {
    return { ...progress, staysBecause: "the next deployment needs it" };
  }
  return { ...progress, rollsBack: change.returns && !awaitsReturn(rollout) };
}

/** The next deployment needs the new name, so a renamed service goes back under that name. */
function findRenamedSpec(
  { view, deployment }: DeploymentState,
  change: DeploymentChange,
): ServiceSpec | undefined {
  const { before } = deployment.changes.find((other) => isReplacedBy(other, change)) ?? {};
  if (before === undefined || view.serviceByName(before.name) !== undefined) return undefined;
  return { ...before, name: change.name, engine: withEngineFields(before, { Name: change.name }) };
}

export function judgeSuperseded(state: DeploymentState): DeploymentFailure | Wait {
  const failed = findFailedService(state);
  if (failed?.rollsBack) return describeServiceFailure(failed);

  const verdict = judgeSite(state);
  const site = verdict.kind === "failed" ? describeSiteFailure(state, verdict.entry) : undefined;
  const suspect = state.services.find(({ change }) => change.name === site?.failure.service);
  if (site && suspect?.rollsBack) return site.failure;
  return wait(state, verdict.kind === "open" ? verdict.until : []);
}

export function planSupersededRollback(
  { newId }: ControllerContext,
  state: DeploymentState,
  failure: DeploymentFailure,
): Plan {
  const services = state.services.filter(({ isAdvancing }) => isAdvancing);
  const decision = decideRollback({ ...state, services }, failure);
  const plans = services.map(({ change, staysBecause }) => {
    const { steps, ...row } = planChange({ newId, state, failure, decision }, change);
    return { steps: staysBecause ? [] : steps, row: { service: change.name, ...row } };
  });

  const { undo: earlier = [] } = state.stack.revisions.at(-2)?.failure ?? {};
  const isFinal = (row: UndoRow): boolean =>
    !services.some(({ change }) => change.name === row.service);
  return {
    failure: { ...failure, undo: [...earlier.filter(isFinal), ...plans.map(({ row }) => row)] },
    superseded: { finishing: listFinishing(decision) },
    steps: plans.toReversed().flatMap(({ steps }) => steps),
  };
}
