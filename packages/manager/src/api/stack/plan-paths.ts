/**
 * The cluster's part in the paths beside a Compose file: it chooses the nodes on which the client
 * fills a volume, and guards the volumes that paths became.
 *
 * Invariants:
 *   K6. No service is written while a volume that the client is to fill lacks a copy that it needs.
 *   K7. A client that does not know the record cannot turn a path's volume into a bind mount.
 */
import { apiError, badRequest, type Checked } from "@skein/common/api/api-error";
import { type BundleReference, formatBundleReference } from "@skein/common/bundle/reference";
import { type NodeId, serviceId, taskId } from "@skein/common/ids";
import type { Node } from "@skein/common/model/node";
import type { ServiceSpec } from "@skein/common/model/service";
import { getReplicas, isGlobal } from "@skein/common/model/service-mode";
import type { Task } from "@skein/common/model/task";
import { RESTORED_VOLUME_SLOT } from "@skein/common/model/volume-claims";
import { ok } from "@skein/common/result";
import { count, decodeWith } from "@skein/common/schema";
import { readPathRecord } from "@skein/compose/path-record";
import type { YamlTree } from "@skein/compose/tree";
import * as v from "valibot";
import { findUnmetConstraint } from "../../leader/scheduler/constraint.ts";
import type { NodeCandidate } from "../../leader/scheduler/filter.ts";
import { buildNodeInfo, isTaskActive, reserveResources } from "../../leader/scheduler/node-info.ts";
import { buildPipeline, explainFilters, passesFilters } from "../../leader/scheduler/pipeline.ts";
import { nodeName } from "../../store/node-name.ts";
import type { ClusterView } from "../../store/view.ts";
import { isCopyWanted, listCopies } from "../../store/volumes/copies.ts";
import { listVolumeSources } from "../../store/volumes/mounts.ts";
import type { ServiceSpecContext } from "../engine/service-spec.ts";
import { findStack, type StackPlanPart, type StackRequest } from "./types.ts";

/** A copy that the client must upload before the stack is written. */
export interface VolumeFill {
  readonly volume: string;
  readonly nodeId: NodeId;
  readonly node: string;
}

export interface StackPathPlan {
  readonly fills: readonly VolumeFill[];
  readonly warnings: readonly string[];
}

export function planStackPaths(
  request: StackRequest,
  view: ClusterView,
  services: StackPlanPart,
): Checked<StackPathPlan> {
  const specs = listWantedSpecs(view, services);
  const { name, paths, revision } = request;
  const what = `Cannot deploy stack ${name}`;
  const last = findStack(view, name)?.revisions.at(-1);
  if (paths?.revision !== undefined && paths.revision !== (last?.number ?? 0)) {
    const reason = "another deployment came first, and may have changed what its paths are";
    return apiError(409, "version-conflict", `${what}: ${reason}\nDeploy again.`);
  }
  // The cast is safe: the stored text came from `JSON.stringify` of a tree.
  const before = JSON.parse(last?.compose ?? "null") as YamlTree;
  const unbound = listVolumesMadeBinds(view, before, specs);
  if (unbound.length > 0 && paths === undefined && revision === undefined) {
    return badRequest(
      `${what}: ${unbound.join("; ")}\nDeploy with the command line. ` +
        "There, the label skein.paths changes the kind of a path.",
    );
  }
  const fills = new FillPlanner(view, specs).plan(new Set(paths?.fill));
  if (!fills.ok) return badRequest(`${what}: ${fills.error.message}`);
  return ok({ fills: fills.value, warnings: revision === undefined ? [] : unbound });
}

/** The specs of all the stack's services, once the plan's changes are in force. */
function listWantedSpecs(view: ClusterView, { steps, changes }: StackPlanPart): ServiceSpec[] {
  const written = steps.flatMap((step) => {
    if (step.kind === "hold-service") return step.change?.spec ?? [];
    return step.kind === "create-service" || step.kind === "update-service" ? step.spec : [];
  });
  return changes.flatMap(({ name, action }) => {
    if (action === "remove") return [];
    const { held, spec } = view.serviceByName(name) ?? {};
    const kept = action === "keep" ? (held?.spec ?? spec) : spec;
    return written.find((other) => other.name === name) ?? kept ?? [];
  });
}

/**
 * The client pushes the bundles of paths only after a dry run has accepted the file. The store
 * refuses a service whose bundle is missing.
 */
export function allowPathBundles<Names extends Pick<ServiceSpecContext, "bundle">>(
  names: Names,
  request: StackRequest,
): Names {
  const { bundles = [] } = request.paths ?? {};
  if (bundles.length === 0) return names;
  return {
    ...names,
    bundle: (named: BundleReference) =>
      bundles.includes(formatBundleReference(named)) ? ok(named) : names.bundle(named),
  };
}

/** K6. */
export function requireFilledVolumes(stack: string, [fill]: readonly VolumeFill[]): Checked<void> {
  if (fill === undefined) return ok(undefined);
  const reason = `volume ${fill.volume} has not got its files on ${fill.node}`;
  return apiError(409, "volume-missing", `Cannot deploy stack ${stack}: ${reason}\nDeploy again.`);
}

const pathsSchema = v.strictObject({
  Revision: count,
  Fill: v.array(v.string()),
  Bundles: v.array(v.string()),
});

/** Reads `Paths` of a deployment's body. `knowsPaths`: the client knows their record (K7). */
export function readPathRequest(
  sent: unknown,
  knowsPaths: boolean,
): Checked<Pick<StackRequest, "paths">> {
  if (sent === undefined) return ok(knowsPaths ? { paths: {} } : {});
  const read = decodeWith(pathsSchema, sent);
  if (!read.ok) return badRequest("Cannot deploy: Paths must have Revision, Fill and Bundles");
  const { Revision: revision, Fill: fill, Bundles: bundles } = read.value;
  return ok({ paths: { revision, fill, bundles } });
}

/** K7. */
function listVolumesMadeBinds(
  view: ClusterView,
  before: YamlTree,
  specs: readonly ServiceSpec[],
): readonly string[] {
  const listMounts = (spec: ServiceSpec | undefined) => spec?.task.process.mounts ?? [];
  const mounted = new Set(specs.flatMap(({ task }) => listVolumeSources(task)));
  const hasBind = (spec: ServiceSpec): boolean => {
    const known = listMounts(view.serviceByName(spec.name)?.spec);
    return listMounts(spec).some(
      ({ kind, source }) => kind === "bind" && !known.some((other) => other.source === source),
    );
  };
  if (!specs.some(hasBind)) return [];
  return [...readPathRecord(before)]
    .filter(([, { kind, name }]) => kind === "volume" && !mounted.has(name))
    .map(([key, { name }]) => `a bind mount replaces volume ${name}, which has the data of ${key}`);
}

/**
 * Places the services as the scheduler will. It follows existing copies, so once the client has
 * uploaded them, the same plan asks for none.
 */
class FillPlanner {
  readonly #view: ClusterView;
  readonly #specs: readonly ServiceSpec[];
  readonly #fills: VolumeFill[] = [];
  #candidates: readonly NodeCandidate[] = [];

  constructor(view: ClusterView, specs: readonly ServiceSpec[]) {
    this.#view = view;
    this.#specs = specs;
  }

  plan(volumes: ReadonlySet<string>): Checked<readonly VolumeFill[]> {
    const view = this.#view;
    if (volumes.size === 0) return ok([]);
    const scores = { serviceTasks: 0, leaving: 0, packs: false, penalty: 0, rank: 0 } as const;
    this.#candidates = view.nodes
      .list()
      .map((node) => ({ ...scores, info: buildNodeInfo(node, view.tasksOfNode(node.id)) }));
    // The service with the least choice goes first, and the others follow it.
    const countChoices = (spec: ServiceSpec): number =>
      this.#candidates.filter(({ info }) => admits(spec, info.node)).length;
    for (const spec of this.#specs.toSorted((a, b) => countChoices(a) - countChoices(b))) {
      const names = listVolumeSources(spec.task).filter(
        (name) => volumes.has(name) && !this.#hasBeenUsed(name),
      );
      if (names.length === 0) continue;
      const nodes = this.#chooseNodes(spec, names);
      if (!nodes.ok) return nodes;
      for (const node of nodes.value) {
        for (const volume of names.filter((name) => !this.#hasCopy(name, node))) {
          this.#fills.push({ volume, nodeId: node.id, node: nodeName(node) });
        }
      }
    }
    return ok(this.#fills);
  }

  /** A fresh copy beside one that a replica has written to could be taken in its place. */
  #hasBeenUsed(name: string): boolean {
    return listCopies(this.#view, name).some(
      ({ slots, isRetired, isMissing }) =>
        isRetired || isMissing || slots.some((slot) => slot !== RESTORED_VOLUME_SLOT),
    );
  }

  #hasCopy(name: string, { id }: Node): boolean {
    return [...listCopies(this.#view, name), ...this.#fills.filter((f) => f.volume === name)].some(
      ({ nodeId }) => nodeId === id,
    );
  }

  #chooseNodes(spec: ServiceSpec, names: readonly string[]): Checked<readonly Node[]> {
    const view = this.#view;
    const related = this.#listRelated(spec);
    const task = toSampleTask(spec);
    const pipeline = buildPipeline(view, task);
    const running = new Set(
      related.flatMap(({ name }) => {
        const { id } = view.serviceByName(name) ?? {};
        const tasks = id === undefined ? [] : view.tasksOfService(id).filter(isTaskActive);
        return tasks.map(({ nodeId }) => nodeId);
      }),
    );
    const hasData = (users: readonly ServiceSpec[], { id }: Node): boolean =>
      users
        .flatMap((user) => listVolumeSources(user.task))
        .some(
          (name) =>
            this.#fills.some(({ volume, nodeId }) => volume === name && nodeId === id) ||
            listCopies(view, name).some((copy) => copy.nodeId === id && isCopyWanted(copy)),
        );
    const rank = (candidate: NodeCandidate): readonly number[] => {
      const { node, tasks } = candidate.info;
      const suitsAll = related.every((other) =>
        passesFilters(buildPipeline(view, toSampleTask(other)), candidate),
      );
      const criteria = [
        names.every((name) => this.#hasCopy(name, node)),
        ...[hasData([spec], node), hasData(related, node), running.has(node.id)],
        ...[suitsAll, hasRoom(related, candidate)],
      ];
      return [...criteria.map((isMet) => Number(!isMet)), tasks];
    };
    // A task waits for the node that has its data, even if that is full or drained now.
    const fitting = this.#candidates.filter((candidate) => {
      const { node } = candidate.info;
      return passesFilters(pipeline, candidate) || (admits(spec, node) && hasData([spec], node));
    });
    if (fitting.length === 0) {
      const { error } = explainFilters(pipeline, this.#candidates);
      return badRequest(`service ${spec.name} needs a node for the files of ${names[0]}: ${error}`);
    }
    const chosen = fitting
      .map((candidate) => ({ candidate, rank: rank(candidate) }))
      .sort((a, b) => a.rank.map((value, at) => value - (b.rank[at] ?? 0)).find(Boolean) ?? 0)
      .slice(0, countCopies(spec));
    for (const { candidate } of chosen) reserveResources(candidate.info, task);
    return ok(chosen.map(({ candidate }) => candidate.info.node));
  }

  /** The services that are connected to this one by shared volumes, and itself. */
  #listRelated(spec: ServiceSpec): readonly ServiceSpec[] {
    const related = new Set([spec]);
    // A set visits what is added during the loop.
    for (const { task } of related) {
      const names = listVolumeSources(task);
      for (const other of this.#specs) {
        if (listVolumeSources(other.task).some((name) => names.includes(name))) related.add(other);
      }
    }
    return [...related];
  }
}

function admits({ task }: ServiceSpec, node: Node): boolean {
  return findUnmetConstraint(task.constraints, node) === undefined;
}

function hasRoom(specs: readonly ServiceSpec[], { info }: NodeCandidate): boolean {
  const sum = (key: "reservedNanoCpus" | "reservedMemoryBytes"): number =>
    specs.reduce((total, { task }) => total + (task[key] ?? 0), 0);
  return (
    sum("reservedNanoCpus") <= info.freeNanoCpus &&
    sum("reservedMemoryBytes") <= info.freeMemoryBytes
  );
}

/** The most nodes on which the service's tasks may start. */
function countCopies({ mode, labels }: ServiceSpec): number {
  if (isGlobal(mode) || labels["skein.placement.volumes"] === "failover") return Infinity;
  const atOnce = mode.kind === "replicated-job" ? mode.concurrent || Infinity : Infinity;
  return Math.max(1, Math.min(getReplicas(mode) ?? 1, atOnce));
}

/** A task as the service will have them, for the scheduler's filters. */
function toSampleTask({ name, task, ports }: ServiceSpec): Task {
  const times = { version: 0, createdAt: 0, updatedAt: 0, stateSince: 0 };
  return {
    ...times,
    id: taskId(name),
    serviceId: serviceId(""),
    serviceName: name,
    slot: 1,
    generation: 1,
    taskIndex: 0,
    spec: task,
    ports,
    desired: "running",
    status: { state: "pending", at: 0, message: "" },
  };
}
