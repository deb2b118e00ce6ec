/** Plans a stack's services: creates, updates and removes them to match the Compose file. */

import {
  type ApiError,
  apiError,
  badRequest,
  type Checked,
  unimplemented,
} from "@skein/common/api/api-error";
import { nextForceUpdate } from "@skein/common/api/force-update";
import type { ServiceRisk } from "@skein/common/api/skein-responses";
import type { NetworkId } from "@skein/common/ids";
import type { Labels } from "@skein/common/model/labels/row";
import type { Service } from "@skein/common/model/service";
import { isJob } from "@skein/common/model/service-mode";
import { ok } from "@skein/common/result";
import { type StackNameResolver, toServiceSpec } from "@skein/compose/engine-spec";
import { isComposeJob } from "@skein/compose/jobs";
import type { StackService } from "@skein/compose/service";
import { isDeepEqual } from "../../store/compare.ts";
import { forceUpdateToEngine } from "../engine/force-update.ts";
import { serviceSpecToEngine } from "../engine/service.ts";
import { createNetworkResolver } from "../networks.ts";
import { findPlatformError } from "../service-platforms.ts";
import { listServiceRisks } from "../service-risks.ts";
import { listServiceWarnings } from "../service-warnings.ts";
import {
  buildServiceCreate,
  buildServiceUpdate,
  createNameResolvers,
  type ServiceWrite,
} from "../services.ts";
import { listChangeReasons } from "./change-reasons.ts";
import type { StackFilePlan } from "./plan-files.ts";
import { adviseOnMovedTag } from "./plan-images.ts";
import type { StackNetworkPlan } from "./plan-networks.ts";
import { OrderPlanner, type WantedService } from "./plan-order.ts";
import { findRetry, listRollbackTriggers } from "./plan-outcome.ts";
import { allowPathBundles } from "./plan-paths.ts";
import {
  type KeptProtection,
  listKeptProtections,
  readSetProtections,
} from "./plan-protections.ts";
import { planTrial } from "./plan-trial.ts";
import {
  belongsToStack,
  findStack,
  type StackChange,
  type StackContext,
  type StackPlanPart,
  type StackRequest,
} from "./types.ts";

export interface StackServicePlan extends StackPlanPart {
  readonly warnings: readonly string[];
  readonly risks: readonly ServiceRisk[];
  readonly newPorts: readonly number[];
  /** The services whose spec stays in force for now, or comes back if the deployment fails. */
  readonly unchanged: readonly Service[];
}

export interface StackPlanInput {
  readonly request: StackRequest;
  readonly context: StackContext;
  readonly names: {
    readonly network: StackNetworkPlan["names"];
    readonly file: StackFilePlan["names"];
  };
}

interface Planned extends WantedService {
  readonly warnings: readonly string[];
  readonly orderWarnings: readonly string[];
  readonly newPorts: readonly number[];
}

export function planStackServices(
  services: readonly StackService[],
  input: StackPlanInput,
): Checked<StackServicePlan> {
  const { request, context } = input;
  const names = buildNames(services, input);
  const wanted: Planned[] = [];
  const failures: Failure[] = [];
  for (const service of services) {
    const built = planKeepingNetworks(service, input, names);
    const unfit = built.ok && findPlatformError(context.view, built.value.command.spec);
    const planned = unfit ? badRequest(unfit) : built;
    if (planned.ok) wanted.push({ ...planned.value, ...planTrial(context.view, request, service) });
    else failures.push({ key: service.key, error: planned.error });
  }
  if (failures.length > 0) return combineFailures(failures, request);
  const kept = new Set(wanted.map(({ command }) => command.spec.name));
  const obsolete = listObsoleteServices(input, kept);
  const order = new OrderPlanner(context.view, request, wanted, obsolete);
  const writes = wanted.map((row) => ({ ...row, steps: order.planWrite(row) }));
  const written = writes
    .filter(({ steps }) => steps.length > 0)
    .map(({ found, command }) => ({ found, spec: command.spec }));
  const mayRollBack = listRollbackTriggers(context.view, request, services).length > 0;
  const removals = obsolete.map((found) => ({
    found,
    steps: order.planRemoval(found, mayRollBack),
  }));
  // Removals go first, so that a port can move from a removed service to another.
  const all = [...removals, ...writes];
  return ok({
    steps: all.flatMap(({ steps }) => steps),
    changes: [
      ...writes.map((write) => describeWrite(write, write.steps.length > 0)),
      ...obsolete.map(
        ({ spec }): StackChange => ({ kind: "service", name: spec.name, action: "remove" }),
      ),
    ],
    warnings: [
      ...wanted.flatMap(({ warnings }) => warnings),
      ...wanted.flatMap((row) => adviseOnMovedTag(context.view, row)),
      ...writes.flatMap(({ steps, orderWarnings }) => (steps.length > 0 ? orderWarnings : [])),
      ...obsolete.flatMap(warnOfRemoval),
      ...listServiceWarnings(
        context.view,
        wanted.map(({ found, command }) => ({ before: found?.spec, spec: command.spec })),
        obsolete.map(({ spec }) => spec.name),
      ),
    ],
    risks: listServiceRisks(context.view, written),
    newPorts: wanted.flatMap(({ newPorts }) => newPorts),
    unchanged: all.flatMap(({ found, steps }) =>
      mayRollBack || steps.every(({ kind }) => kind === "hold-service") ? (found ?? []) : [],
    ),
  });
}

function listObsoleteServices(
  { request, context }: StackPlanInput,
  kept: ReadonlySet<string>,
): readonly Service[] {
  return context.view.services.list().filter(({ spec, removed }) => {
    const isOurs = belongsToStack(request.name, spec.labels) && removed !== true;
    return isOurs && !kept.has(spec.name) && request.only?.includes(spec.name) !== false;
  });
}

function describeWrite(
  { found, command: { spec } }: WantedService,
  hasSteps: boolean,
): StackChange {
  const { name } = spec;
  if (found === undefined) return { kind: "service", name, action: "create" };
  if (!hasSteps) return { kind: "service", name, action: "keep" };
  return { kind: "service", name, action: "update", reasons: listChangeReasons(found, spec) };
}

interface Failure {
  readonly key: string;
  readonly error: ApiError;
}

/** Combines all errors into one, each with its path in the Compose file. */
function combineFailures(
  failures: readonly Failure[],
  { name, revision }: StackRequest,
): Checked<never> {
  const lines = failures.map(({ key, error }) => {
    const reason = readReason(error);
    return `\n  services.${key}: ${reason.replaceAll("\n", "\n    ")}`;
  });
  const { status = 400, code = "bad-request" } = failures[0]?.error ?? {};
  // A revision's images and bundles leave the store only by eviction, and no registry has those.
  if (revision && (code === "image-not-found" || code === "bundle-not-found")) {
    const what = `the ${code.split("-")[0]} of ${failures[0]?.key} in revision ${revision.number}`;
    const reason = `${what} was evicted to free disk space\nDeploy it again from its source.`;
    return apiError(status, code, `Cannot roll back stack ${name}: ${reason}`);
  }
  return apiError(status, code, `Cannot deploy stack ${name}:${lines.join("")}`);
}

/**
 * Swarm and releases before 0.9.0 ignore `network_mode: host`. Moving a service that they created
 * would open all its ports on the node, although its file has not changed.
 */
function planKeepingNetworks(
  service: StackService,
  input: StackPlanInput,
  names: StackNameResolver,
): Checked<Planned> {
  const name = `${input.request.name}_${service.key}`;
  const isOnOverlay = input.context.view.serviceByName(name)?.spec.task.networks !== undefined;
  if (!service.isOnHostNetwork || !isOnOverlay) return planService(service, input, names);
  const planned = planService({ ...service, isOnHostNetwork: false }, input, names);
  if (!planned.ok) return planned;
  const warning =
    `${name} stays on the stack's network, because network_mode: host applies only to a new ` +
    "service; to move it, name the external network host under its networks";
  return ok({ ...planned.value, warnings: [...planned.value.warnings, warning] });
}

function planService(
  service: StackService,
  { request, context, names: known }: StackPlanInput,
  names: StackNameResolver,
): Checked<Planned> {
  const name = `${request.name}_${service.key}`;
  const found = context.view.serviceByName(name);
  const body = toServiceSpec(withDefaultRestart(service, found), names);
  const { defaultDirectory, userIn } = context;
  const defaults = { defaultDirectory, userIn };
  const network = createResolver(known.network, context);
  const specNames = { ...allowPathBundles(createNameResolvers(context.view), request), network };
  if (found === undefined) {
    const created = buildServiceCreate(body, {
      newId: context.newId(),
      ...defaults,
      names: specNames,
    });
    return created.ok ? ok({ ...created.value, found }) : created;
  }
  if (!belongsToStack(request.name, found.spec.labels)) return notOwned(request, found);
  if (isJob(found.spec.mode) !== isComposeJob(service)) return modeChanged(found);
  // A file has no key for `ForceUpdate`. Resetting it would replace the tasks (K1).
  const forced = forceUpdateToEngine(found.spec.task);
  const isReplaced = findRetry(context.view, found) === "replace";
  const ForceUpdate = isReplaced ? nextForceUpdate(forced) : forced;
  const TaskTemplate = { ...Object(body["TaskTemplate"]), ForceUpdate };
  const update = { version: found.version, rollback: undefined, ...defaults, names: specNames };
  const { revisions = [] } = findStack(context.view, request.name) ?? {};
  const kept = request.replacesLabels
    ? []
    : listKeptProtections({ found, wanted: service, revisions, files: known.file });
  const { Labels: current } = serviceSpecToEngine(found.spec, false);
  return planWithProtections(found, kept, (labels) => {
    const merged = { ...Object(body["Labels"]), ...labels };
    // Another order of the same labels would count as a change (K1).
    const Labels = isDeepEqual(merged, current) ? current : merged;
    return buildServiceUpdate(found, { ...update, body: { ...body, Labels, TaskTemplate } });
  });
}

/**
 * Docker Compose runs a program that exits with 0 only once. An existing service without a restart
 * policy keeps Swarm's default, so that its tasks are not replaced (K1).
 */
function withDefaultRestart(service: StackService, found: Service | undefined): StackService {
  const { deploy } = service;
  const isNew = found === undefined || (found.programDefaults && found.spec.task.restart);
  if (!isNew || !deploy.isAbsent || deploy.restart) return service;
  return { ...service, deploy: { ...deploy, restart: { Condition: "on-failure" } } };
}

/** Refuses a file that is valid only without the kept protections (K5). */
function planWithProtections(
  found: Service,
  kept: readonly KeptProtection[],
  build: (labels: Labels) => Checked<ServiceWrite<"update-service">>,
): Checked<Planned> {
  const conflict = (rows: readonly KeptProtection[], cause: string): Checked<never> =>
    badRequest(
      `the file conflicts with protections that were added outside it: ${cause}\n` +
        rows.map(({ line }) => `  ${line}\n`).join("") +
        "Change the file, or end them with --replace-labels.",
    );
  for (const row of kept) if (row.conflict) return conflict([row], row.conflict);
  const built = build(Object.fromEntries(kept.map(({ label, value }) => [label, value])));
  if (!built.ok) return build({}).ok ? conflict(kept, readReason(built.error)) : built;
  const notes = kept.map(
    ({ label, line }) =>
      `service ${found.spec.name} keeps ${label}, which was added outside the file. ` +
      `Add to the file: ${line}`,
  );
  return ok({ ...built.value, found, warnings: [...built.value.warnings, ...notes] });
}

function readReason({ message }: ApiError): string {
  return message.replace(/^Cannot (?:create|update) service \S+: /, "");
}

/** A service that the file has renamed starts without the labels of the old one. */
function warnOfRemoval(service: Service): readonly string[] {
  return Object.keys(readSetProtections(service)).map(
    (label) =>
      `warning: service ${service.spec.name}: protection ${label} ends: the service is removed`,
  );
}

/** A file can change a service's mode without naming it, through `depends_on`. */
function modeChanged({ spec }: Service): Checked<never> {
  const cause = isJob(spec.mode)
    ? `it is a job, but not in the file; set deploy.mode: ${spec.mode.kind}, or`
    : "the file makes it a job, by deploy.mode or service_completed_successfully;";
  const remedy = `remove it first, which keeps its named volumes: skein rm ${spec.name}`;
  return unimplemented(`service mode change is not allowed: ${cause} ${remedy}`);
}

/** Rejects a service that exists but does not belong to the stack (K2). */
function notOwned(request: StackRequest, found: Service): Checked<never> {
  return badRequest(
    `Cannot deploy stack ${request.name}: service ${found.spec.name} exists and does not ` +
      "belong to the stack\nRemove it, or use another stack name.",
  );
}

/** Also resolves the networks that this deployment creates, which are not in the store yet. */
function createResolver(
  planned: StackNetworkPlan["names"],
  { view }: StackContext,
): (reference: string) => Checked<NetworkId> {
  const byName = new Map([...planned.values()].map(({ name, id }) => [name, id]));
  const known = createNetworkResolver(view);
  return (reference) => {
    const id = byName.get(reference);
    return id === undefined ? known(reference) : ok(id);
  };
}

function buildNames(
  services: readonly StackService[],
  { request, names }: StackPlanInput,
): StackNameResolver {
  const keys = new Set(services.map(({ key }) => key));
  return {
    stack: request.name,
    service: (key) => (keys.has(key) ? `${request.name}_${key}` : undefined),
    network: (key) => names.network.get(key)?.name ?? key,
    file: (kind, key) => names.file.get(`${kind}/${key}`) ?? { id: "", name: key },
  };
}
