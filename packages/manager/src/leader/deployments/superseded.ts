/**
 * Reads the versions of a superseded deployment, which stay in force while the changes of the next
 * one are held. They are judged by the same rules, and rolled back without disturbing the next one.
 *
 * Invariant L8: that rollback removes no service, touches no job, and discards no held change.
 */
import type { ServiceSpec } from "@skein/common/model/service";
import { getRolloutInForce } from "../orchestrator/rollout.ts";
import { findPredecessor, isSameVersion, withEngineFields } from "./changes.ts";
import { type DeploymentState, type ServiceProgress, wouldRollBack } from "./observe.ts";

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
  const { service, change } = row;
  const rollout = getRolloutInForce(view, service, now);
  const before = row.before ?? findRenamedSpec(state, row);

  const hasJustFailed = rollout.cause === "rolled-back" && service.specIndex > deployment.index;
  const hasStarted = change.isInherited && service.held?.isStarted !== false;
  const isInForce = hasStarted && (hasJustFailed || !isSameVersion(before, service.spec));
  const isOpen = deployment.superseded?.finishing.includes(change.name) ?? true;
  const isAdvancing = isInForce && isOpen;
  const progress = { ...row, before, isAdvancing, isHeld: false, rollsBack: false };
  if (!isAdvancing) return { ...progress, rollout: rollout.current ?? rollout };

  // Only a service whose next change is held can be rolled back without that change.
  const isNeededByNext = !row.isHeld || before === undefined;
  return {
    ...progress,
    change: { ...change, spec: service.spec, ...(before && { before }) },
    rollout,
    isNeededByNext,
    rollsBack: !isNeededByNext && wouldRollBack(change, rollout),
  };
}

/** The next deployment needs the new name, so a renamed service is rolled back under that name. */
function findRenamedSpec(
  { view, deployment }: DeploymentState,
  { change }: ServiceProgress,
): ServiceSpec | undefined {
  const { before } = findPredecessor(deployment, change) ?? {};
  if (before === undefined || view.serviceByName(before.name) !== undefined) return undefined;
  return { ...before, name: change.name, engine: withEngineFields(before, { Name: change.name }) };
}
