/**
 * A machine that joins a local cluster must not harm a service that worked there. It has none of
 * the user's files, and may lack programs. No node of a cluster of servers counts as joined.
 */

import { findProjectSnapshot } from "@skein/common/bundle/project-snapshot";
import { parseBundleReference } from "@skein/common/bundle/reference";
import { isContainerImage } from "@skein/common/image/reference";
import { RESTART_STABLE_MS } from "@skein/common/limits";
import { isLocalNode, type Node } from "@skein/common/model/node";
import type { ServiceSpec, TaskSpec } from "@skein/common/model/service";
import type { Task } from "@skein/common/model/task";
import type { ClusterView } from "../../store/view.ts";
import { isExcludedByReservation } from "./availability.ts";
import { matchesPlacement } from "./filter.ts";
import { listMachineNeeds, type MachineNeed } from "./machine-needs.ts";

/** Bind sources that every machine has. */
const SYSTEM_PATH = /^\/((dev|proc|sys|etc\/localtime|(var\/)?run\/docker\.sock)(\/|$)|$)/;

interface NodeGroups {
  readonly local: readonly Node[];
  readonly joined: readonly Node[];
}

/** Keyed by the list of nodes, which is replaced whenever a node changes. */
const groupsByList = new WeakMap<readonly Node[], NodeGroups>();

function groupNodes(view: ClusterView): NodeGroups {
  const nodes = view.nodes.list();
  const known = groupsByList.get(nodes);
  if (known !== undefined) return known;
  const local = nodes.filter(isLocalNode);
  const joined = local.length === 0 ? [] : nodes.filter((node) => !isLocalNode(node));
  groupsByList.set(nodes, { local, joined });
  return { local, joined };
}

/** Empty unless this is a local cluster. */
export function listJoinedNodes(view: ClusterView): readonly Node[] {
  return groupNodes(view).joined;
}

/** True for a program without an image or a bundle, and for a bind mount of the user's files. */
function usesNodeFiles({ process: { image, mounts = [] } }: TaskSpec): boolean {
  return (
    !(isContainerImage(image) || parseBundleReference(image)) ||
    mounts.some(({ kind, source }) => kind === "bind" && !SYSTEM_PATH.test(source))
  );
}

function staysLocal({ labels, task }: ServiceSpec): boolean {
  return labels["skein.stay-local"] === "true" || usesNodeFiles(task);
}

function fitsNode(task: TaskSpec, node: Node): boolean {
  return matchesPlacement(task, node) && !isExcludedByReservation(node, task.constraints);
}

/**
 * The joined machines that the service stays away from, among those that it would be placed on.
 * That is none if its constraints leave no local node, and never one on which it has run.
 */
function listAvoidedNodes(view: ClusterView, { name, labels, task }: ServiceSpec): readonly Node[] {
  const fits = (node: Node): boolean => fitsNode(task, node);
  const { local, joined } = groupNodes(view);
  // Every scheduler run asks for each waiting service, so the few local nodes are checked first.
  if (labels["skein.stay-local"] === "false" || !local.some(fits)) return [];
  const hasRun = ({ serviceName, runningSince, spec }: Task): boolean =>
    serviceName === name &&
    runningSince !== undefined &&
    usesNodeFiles(spec) === usesNodeFiles(task);
  return joined.filter((node) => fits(node) && !view.tasksOfNode(node.id).some(hasRun));
}

/**
 * The joined machines that the service's constraints and files allow. A machine counts once it has
 * described itself, because constraints depend on that.
 */
export function listUsableJoinedNodes(view: ClusterView, spec: ServiceSpec): readonly Node[] {
  const avoided = staysLocal(spec) ? listAvoidedNodes(view, spec) : [];
  return listJoinedNodes(view)
    .filter((node) => node.description.engineVersion !== "" && !avoided.includes(node))
    .filter((node) => fitsNode(spec.task, node));
}

/** Undefined if every node that fits the service may be expected to have its files. */
export function needLocalFiles(view: ClusterView, spec: ServiceSpec): MachineNeed | undefined {
  if (!staysLocal(spec)) return undefined;
  const avoided = new Set(listAvoidedNodes(view, spec).map(({ id }) => id));
  if (avoided.size === 0) return undefined;
  return {
    name: "local-files",
    lack: "its files are not available",
    isMet: ({ id }) => !avoided.has(id),
    describe: () => "does not have its files, which are on the machine of skein up",
    findCause: () => `it needs ${chooseSpreadRemedy(spec)}`,
  };
}

/** No other machine has the path of a project snapshot. */
function chooseSpreadRemedy({ task }: ServiceSpec): string {
  if (findProjectSnapshot(task.process.directory) !== undefined)
    return "an image. Repeat skein run with --update, and put --build before the directory";
  return (
    "an image or --bundle, and no bind mounts. " +
    "If the same paths exist there, add the label skein.stay-local=false"
  );
}

/** The joined machines on which a global service gets no slot, because its task could not run. */
export function listUnfitJoinedNodes(view: ClusterView, spec: ServiceSpec): readonly Node[] {
  return listAvoidedNodes(view, spec).filter(
    (node) =>
      staysLocal(spec) || listMachineNeeds(view, spec.task).some((need) => !need.isMet(node)),
  );
}

/**
 * How many more attempts a slot gets because this task did not start on a joined machine, which may
 * lack a program or a library. That machine is then tried last. A failure on a local node counts.
 */
export function countSpareAttempts(view: ClusterView, task: Task): number {
  const { nodeId, status, stateSince, runningSince = stateSince } = task;
  const isEarly = status.state === "failed" && stateSince - runningSince < RESTART_STABLE_MS;
  const joined = isEarly || status.state === "rejected" ? groupNodes(view).joined : [];
  return joined.some(({ id }) => id === nodeId) ? joined.length : 0;
}

/** Tells the user which of these services leave a joined machine out, and how to change that. */
export function listJoinedMachineWarnings(
  view: ClusterView,
  specs: readonly ServiceSpec[],
): readonly string[] {
  const staying = specs.filter((spec) => needLocalFiles(view, spec));
  const unfit = specs
    .filter((spec) => spec.mode.kind.startsWith("global") && !staying.includes(spec))
    .flatMap((spec) =>
      listUnfitJoinedNodes(view, spec).map(
        ({ description: { hostname } }) =>
          `${spec.name} gets no task on ${hostname}, which cannot run it. Run skein doctor there`,
      ),
    );
  const stay = [...new Set(staying.map(chooseSpreadRemedy))].map((remedy) => {
    const names = staying
      .filter((spec) => chooseSpreadRemedy(spec) === remedy)
      .map(({ name }) => name)
      .join(", ");
    return (
      `Only the machine of skein up has the files of ${names}, so the tasks stay there. ` +
      `To spread to other machines, a service needs ${remedy}`
    );
  });
  return [...stay, ...unfit];
}
