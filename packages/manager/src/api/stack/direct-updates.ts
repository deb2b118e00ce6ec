/**
 * What a write to one service means for its stack's deployment. It always acts at once, and never
 * approves the version on trial. docs/reference/deployments.md has the same table.
 *
 *   The write                                   The deployment
 *   -----------------------------------------   ------------------------------------------------
 *   repeats a rollback that still runs          is unchanged: nothing is written (repeats.ts)
 *   rolls back to a version from before it      loses the service (observe.ts)
 *   removes it, or scales it to 0 on trial      loses the service
 *   replaces the image or another changed part  loses the service; the new version is on trial
 *   is any other, such as a scale or a restart  is joined: both of its versions get the write
 */
import type { Service, ServiceSpec } from "@skein/common/model/service";
import {
  type DeploymentChange,
  isSupervised,
  listOpenChanges,
  type Stack,
} from "@skein/common/model/stack";
import { taskName } from "@skein/common/model/task";
import { isTrialOpen } from "@skein/common/model/trial";
import {
  findServiceChange,
  findSpecBefore,
  isEditedByHand,
  isSameVersion,
  isScaledToZero,
  isStoppedOnTrial,
} from "../../leader/deployments/changes.ts";
import { listBlockingJobTasks } from "../../leader/orchestrator/running-jobs.ts";
import { listActiveServices } from "../../leader/orchestrator/slot-state.ts";
import { isRollback } from "../../leader/orchestrator/update-config.ts";
import { listEndedProtections } from "../../leader/protections.ts";
import type { CommandOf } from "../../store/command.ts";
import { isDeepEqual } from "../../store/compare.ts";
import { withoutPlacement } from "../../store/task-version.ts";
import type { ClusterView } from "../../store/view.ts";
import { serviceSpecToEngine } from "../engine/service.ts";
import type { ServiceSpecContext } from "../engine/service-spec.ts";
import { buildServiceUpdate, createNameResolvers, type ServiceWrite } from "../services.ts";
import { mergeEdit } from "./merge-edit.ts";
import { isDeploymentJob } from "./plan-order.ts";

type Update = CommandOf<"update-service">;
type Defaults = Pick<ServiceSpecContext, "defaultDirectory" | "userIn">;

export function adaptDirectUpdate(
  view: ClusterView,
  service: Service,
  write: ServiceWrite<"update-service">,
  defaults: Defaults,
): ServiceWrite<"update-service"> {
  const warnings = [
    ...write.warnings,
    ...warnOfHeldChange(service, write.command.spec),
    ...warnOfRunningJob(view, service, write.command.spec),
  ];
  const { stack, change } = findServiceChange(view, service) ?? {};

  if (write.command.rollback && !(change && staysOnNewVersion(service, change, write.command))) {
    return { ...write, warnings, command: withoutRerun(view, write.command) };
  }

  const { to: _to, ...update } = write.command;
  const command = { ...update, rollback: false, ...continueTrial(service, change) };
  if (write.command.rollback) {
    const remedy = `To leave the deployment, run: skein stack rollback ${stack?.name}`;
    warnings.push(`the previous version is on trial too, as a part of its deployment. ${remedy}`);
  }

  const joins =
    stack && change && planJoin(view, { stack, change, service, defaults }, command.spec);
  if (joins && change?.returns && service.held === undefined) {
    warnings.push(`stack ${stack?.name} is being deployed; a rollback of it will keep this change`);
  }
  return { ...write, warnings, command: { ...command, ...(joins && { joins }) } };
}

function warnOfHeldChange({ held }: Service, spec: ServiceSpec): readonly string[] {
  if (held === undefined) return [];
  return [
    "a change from skein stack deploy is held, and will replace this one",
    ...listEndedProtections(spec, held.spec ?? spec).map((end) => `with the held change, ${end}`),
  ];
}

/** A deployment would wait for the job. */
function warnOfRunningJob(view: ClusterView, service: Service, spec: ServiceSpec): string[] {
  const keepsTasks = isDeepEqual(withoutPlacement(spec.task), withoutPlacement(service.spec.task));
  if (keepsTasks && !isScaledToZero(spec)) return [];

  const [job] = listBlockingJobTasks(view, service, { isRemoval: false, now: view.time });
  return job ? [`${taskName(job)} is running and depends on ${spec.name}, so it may fail`] : [];
}

/** After a restart or a scale, the previous version is the new one too. */
function staysOnNewVersion(service: Service, change: DeploymentChange, { to }: Update): boolean {
  const target = to ?? service.history?.[0]?.specIndex ?? 0;
  const firstNew = service.history?.findLast(
    ({ specIndex, spec }) =>
      specIndex >= change.index && !isSameVersion(findSpecBefore(service, change), spec),
  );
  return isTrialOpen(service.trial) && firstNew !== undefined && target >= firstNew.specIndex;
}

/** Rolling back a migration does not run its old version. */
function withoutRerun(view: ClusterView, command: Update): Update {
  const specs = listActiveServices(view).map(({ spec, held }) => held?.spec ?? spec);
  return isDeploymentJob(command.spec, specs) ? { ...command, run: false } : command;
}

/** New tasks take the place of those on trial. So do the first tasks after a scale to 0. */
function continueTrial(
  { trial, spec }: Service,
  change: DeploymentChange | undefined,
): Pick<Update, "trialMs"> {
  const isUntried = isTrialOpen(trial) || (change !== undefined && isScaledToZero(spec));
  return trial && isUntried ? { trialMs: trial.durationMs } : {};
}

interface OpenChange {
  readonly stack: Stack;
  readonly change: DeploymentChange;
  readonly service: Service;
  readonly defaults: Defaults;
}

/** Undefined unless the deployment goes on with the edited service. */
function planJoin(view: ClusterView, open: OpenChange, edited: ServiceSpec): Update["joins"] {
  const { stack, change, service } = open;
  const isRunning = isSupervised(stack) && listOpenChanges(stack).includes(change) && change.spec;
  if (!isRunning) return undefined;

  // The write is one to the old version.
  if (service.held !== undefined && !change.isInherited) return undefined;

  const { index = 0 } = stack.release ?? {};
  const hasGoneBack = isRollback(service) && service.specIndex > index && !service.held;
  const hasLeft = hasGoneBack || isEditedByHand(service, change, index);
  if (hasLeft || isStoppedOnTrial(service, change, edited)) return undefined;

  const old = findSpecBefore(service, change);
  if (old === undefined) {
    const [base, own] = [service.spec, edited].map((spec) => serviceSpecToEngine(spec, false));
    const isReplaced = change.returns && mergeEdit({ base, edited: own, onto: {} }) === undefined;
    return isReplaced ? undefined : { index: change.index };
  }
  if (isDeepEqual(old, service.spec)) return { index: change.index, before: edited };

  const before = applyEdit(view, open, edited, old);
  const isUntried = change.isUntried ?? (before && !hasSameProgram(before, old));
  return before && { index: change.index, before, ...(isUntried && { isUntried }) };
}

/** `old` as it would be if the user had edited it, and not the service's spec. */
function applyEdit(
  view: ClusterView,
  { service, defaults }: OpenChange,
  edited: ServiceSpec,
  old: ServiceSpec,
): ServiceSpec | undefined {
  const body = mergeEdit({
    base: serviceSpecToEngine(service.spec, false),
    edited: serviceSpecToEngine(edited, false),
    onto: serviceSpecToEngine(old, false),
  });
  if (body === undefined) return undefined;

  const names = createNameResolvers(view, old.task.process.image);
  const request = { body, version: 0, rollback: undefined, ...defaults, names };
  const write = buildServiceUpdate({ ...service, spec: old }, request);
  return write.ok ? write.value.command.spec : undefined;
}

function hasSameProgram(a: ServiceSpec, b: ServiceSpec): boolean {
  const [first, second] = [a, b].map(({ task }) => {
    const { forceUpdate: _low, forceUpdateHigh: _high, ...program } = withoutPlacement(task);
    return program;
  });
  return isDeepEqual(first, second);
}
