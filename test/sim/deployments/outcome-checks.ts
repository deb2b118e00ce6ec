/**
 * What a round's commands must have led to: each repeated rollback, and the stack at rest.
 * excuses.ts has the exceptions.
 */
import { assert, must } from "@skein/common/assert";
import type { TaskId } from "@skein/common/ids";
import type { Service } from "@skein/common/model/service";
import type { StackRevision } from "@skein/common/model/stack";
import { listActiveServices } from "@skein/manager/leader/orchestrator/slot-state";
import { isDeepEqual } from "@skein/manager/store/compare";
import type { ClusterView } from "@skein/manager/store/view";
import type { RunSpec } from "@skein/worker/engine/engine";
import type { DeploymentExcuses } from "./excuses.ts";
import { isDuringTrial, isLeaving, writesStack } from "./round-facts.ts";
import type { ServerRole } from "./rounds.ts";
import type { Attempt } from "./shop-operator.ts";
import {
  countReplicas,
  readRevisionVersion,
  readRole,
  readVariable,
  readVersion,
  type ShopVersions,
} from "./shop-versions.ts";

/** Says what the last attempt was, if it repeated a rollback. */
export function checkRepeatedRollback(
  attempts: readonly Attempt[],
): "joined" | "undone" | undefined {
  const [first, second] = attempts
    .filter((row, at) => row.command || at === attempts.length - 1)
    .slice(-2);
  if (!first?.command || !second?.action.kind.endsWith("rollback")) return undefined;
  if (!isDeepEqual(first.action, second.action)) return undefined;
  const { service, revision, command } = second;
  if (service && service.specIndex > (first.index ?? 0)) return undefined;

  const state = service ? service.updateStatus?.state : revision?.outcome;
  if (state === "rollback_started" || state === "deploying") {
    assert(command === undefined, () => `a ${second.action.kind} did not join the running one`);
    return "joined";
  }

  if (state === "rollback_completed") {
    const isUndone =
      command?.kind === "update-service" && isDeepEqual(command.spec, first.service?.spec);
    assert(isUndone, () => "a second service rollback did not undo the finished one");
    return "undone";
  }

  // A deployment that did not succeed is never a rollback's target.
  if (state !== "succeeded" || first.revision?.outcome !== "succeeded") return undefined;
  const isUndone =
    command?.kind === "write-stack" && command.revision?.compose === first.revision.compose;
  assert(isUndone, () => "a second stack rollback did not undo the finished one");
  return "undone";
}

export interface RestState {
  readonly view: ClusterView;
  readonly attempts: readonly Attempt[];
  readonly versions: ShopVersions;
  readonly processes: readonly RunSpec[];
  readonly startTimes: ReadonlyMap<TaskId, number>;
  readonly excuses: DeploymentExcuses;
}

export function checkRest(state: RestState): void {
  const { view, attempts } = state;
  const { revisions } = must(view.stacks.list()[0], "a stack");
  const open = revisions.find(({ outcome }) => outcome === "deploying");
  assert(open === undefined, () => `revision ${open?.number} is still deploying`);

  for (const role of ["web", "worker"] as const) checkRole(state, role);

  // The next write of the stack may replace what was done by hand.
  const lastWrite = attempts.findLastIndex(writesStack);
  const later = attempts.slice(lastWrite + 1).filter(({ command }) => command);
  later.forEach((attempt, at) => {
    const isLast = !later.slice(at + 1).some((next) => replaces(next, attempt));
    if (isLast) checkChangeByHand(state, attempt, revisions);
  });

  const written = attempts[lastWrite];
  if (written) checkGoodWrite(state, written, revisions);
}

function listServices({ view }: RestState, role: ServerRole): readonly Service[] {
  return listActiveServices(view).filter(({ spec }) => readRole(spec.task) === role);
}

/** One service has the role, and all its replicas run its version, which is good. */
function checkRole(state: RestState, role: ServerRole): void {
  const { excuses, versions, processes } = state;
  const services = listServices(state, role);
  if (services.length === 0) {
    excuses.require({ kind: "a service is missing", role }, `no service has the role ${role}`);
    return;
  }
  assert(services.length === 1, () => `${services.length} services have the role ${role}`);

  const service = must(services[0], "a service");
  const { spec, held } = service;
  const version = readVersion(spec.task);
  assert(held === undefined, () => `a change of ${role} is still held`);

  const running = processes.flatMap(({ env }) => (env["ROLE"] === role ? Number(env["V"]) : []));
  if (versions.getBadRole(version) === role) {
    const breach = { kind: "a faulty version stays", role, version, service, running } as const;
    excuses.require(breach, `faulty v${version} of ${role} stays`);
    return;
  }

  const wanted = Array.from({ length: countReplicas(spec) }, () => version);
  if (isDeepEqual(running, wanted)) return;
  const message = `${role} runs [${running}], and not [${wanted}]`;
  excuses.require({ kind: "other versions run", service, running }, message);
}

function replaces(next: Attempt, earlier: Attempt): boolean {
  if (next.service === undefined || next.service.id !== earlier.service?.id) return false;
  const { kind } = next.action;
  return (
    isLeaving(next) ||
    kind === "service rollback" ||
    (kind === "scale" && earlier.action.kind === kind)
  );
}

/** The change is still there. One that left its deployment has made that fail. */
function checkChangeByHand(
  state: RestState,
  attempt: Attempt,
  revisions: readonly StackRevision[],
): void {
  const { action, revision, service: before } = attempt;
  if (isLeaving(attempt) && isDuringTrial(attempt)) {
    const { outcome } = revisions.find(({ number }) => number === revision?.number) ?? {};
    assert(outcome === "failed", () => `after "${action.kind}" on trial, it is ${outcome}`);
  }

  if (before === undefined) return;
  const service = state.view.services.get(before.id);
  const isRemoved = service === undefined || service.removed === true;
  if (isRemoved ? action.kind === "remove" : isInForce(state, attempt, service)) return;
  const message = `"${action.kind}" of ${before.spec.name} is lost`;
  state.excuses.require({ kind: "a change by hand is lost", attempt }, message);
}

function isInForce(state: RestState, attempt: Attempt, { id, spec }: Service): boolean {
  const { action, mark, command, at } = attempt;
  switch (action.kind) {
    case "env":
      return readVariable(spec.task, `NOTE_${mark}`) === mark;
    case "label":
      return spec.labels[`note-${mark}`] === mark;
    case "scale":
      return countReplicas(spec) === action.replicas;
    case "restart":
      return state.processes
        .filter(({ taskId }) => state.view.tasks.get(taskId)?.serviceId === id)
        .every(({ taskId }) => (state.startTimes.get(taskId) ?? 0) >= at);
    default:
      return (
        command?.kind === "update-service" &&
        readVersion(command.spec.task) === readVersion(spec.task)
      );
  }
}

/** The last deployment or rollback succeeds if its version is good, whatever ran beside it. */
function checkGoodWrite(
  state: RestState,
  attempt: Attempt,
  revisions: readonly StackRevision[],
): void {
  const { action, command } = attempt;
  const compose = command?.kind === "write-stack" ? command.revision?.compose : undefined;
  const version = readRevisionVersion({ compose: must(compose, "a revision") });
  if (state.versions.getBadRole(version) !== undefined) return;

  const last = must(revisions.at(-1), "a revision");
  const failure = revisions.findLast((row) => row.failure)?.failure;
  if (last.outcome !== "succeeded" || last.compose !== compose) {
    const message = `${action.kind} of good v${version}: ${JSON.stringify(failure)}`;
    state.excuses.require({ kind: "a good version fails" }, message);
    return;
  }

  // checkChangeByHand covers the services that got another version afterwards.
  const later = state.attempts.slice(state.attempts.indexOf(attempt)).filter(isLeaving);
  for (const service of [...listServices(state, "web"), ...listServices(state, "worker")]) {
    const found = readVersion(service.spec.task);
    if (found === version || later.some((row) => row.service?.id === service.id)) continue;
    const message = `v${version} succeeded, but ${service.spec.name} has v${found}`;
    state.excuses.require({ kind: "a service lacks the version", service, attempt }, message);
  }
}
