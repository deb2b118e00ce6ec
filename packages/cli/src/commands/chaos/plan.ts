/** Decides which faults an app gets, what each of them hits, and which are unsafe. Pure. */
import type { ServiceVersion } from "@skein/common/api/skein-responses";
import { fail, ok, type Result } from "@skein/common/result";

const NODE_FAULTS = ["kill-node", "freeze-node", "cut-node"] as const;
/** The earlier versions that managers keep of a service (`SERVICE_HISTORY_MAX`). */
const EARLIER_VERSIONS_MAX = 10;

export interface Fault {
  readonly kind:
    | "kill-task"
    | (typeof NODE_FAULTS)[number]
    | "cut-link"
    | "kill-leader"
    | "restart";
  /** Empty for the leader. */
  readonly service: string;
  /** The name of the task to hit. Absent if any will do. */
  readonly replica?: string;
  /** What `cut-link` cuts the service off from: a service, or a port such as `:5432`. */
  readonly dependency?: string;
}

export interface PlannedFault extends Fault {
  /** The name of the task, node, service or dependency. */
  readonly target: string;
  /** The tasks that it ends or cuts off, of any service. */
  readonly tasks: readonly ChaosTask[];
  /** Set by an experiment that shows a cluster without a majority. */
  readonly mayEndMajority?: boolean;
}

/** Why a fault is skipped, and how to include it. */
export interface Hazard {
  readonly cause: string;
  readonly remedy: string;
}

export const ON_JOINED_MACHINE: Hazard = {
  cause: "runs on a joined machine",
  remedy: "Test it on a cluster that no machine has joined.",
};

export interface ChaosView {
  readonly nodes: readonly ChaosNode[];
  /** Those that run or are starting, oldest first. */
  readonly tasks: readonly ChaosTask[];
}

export interface ChaosNode {
  readonly name: string;
  readonly isLocal: boolean;
  readonly manager?: "leader" | "reachable" | "unreachable" | "unknown" | undefined;
  readonly hasContainers?: boolean;
}

export interface ChaosTask {
  readonly id: string;
  readonly name: string;
  readonly service: string;
  readonly node: string;
  /** A named volume, which ties the task to its node. */
  readonly volume?: string | undefined;
  readonly isSingleton?: boolean;
  /** Its desired state is shutdown, and it has not ended yet. */
  readonly isStopping?: boolean;
  /** The services in its `depends_on`. */
  readonly dependsOn?: readonly string[] | undefined;
  /** Why the task must not end. The cause continues a sentence that begins with its name. */
  readonly risk?: Hazard | undefined;
}

export function listFaults(
  services: readonly string[],
  tasks: readonly ChaosTask[],
  linkFaults: readonly Fault[] = [],
): readonly Fault[] {
  return [
    ...(["kill-task", ...NODE_FAULTS] as const).flatMap((kind) =>
      services.flatMap((service) => repeatForReplicas({ kind, service }, tasks)),
    ),
    ...linkFaults,
    { kind: "kill-leader", service: "" },
    ...services.map((service) => ({ kind: "restart", service }) as const),
  ];
}

function repeatForReplicas(fault: Fault, all: readonly ChaosTask[]): readonly Fault[] {
  const own = all.filter(({ service }) => service === fault.service);

  // Only the app knows which one is its primary, and that changes only when it is hit.
  const members = own.filter((task) => isMember(task, all));
  const byTarget = new Map(
    members.map(({ name, node }) => [isNodeFault(fault) ? node : name, name]),
  );
  if (byTarget.size > 0)
    return [...byTarget.values()].sort().map((replica) => ({ ...fault, replica }));

  // A lasting connection hangs only if its own replica freezes, so two replicas freeze in turn.
  return fault.kind === "freeze-node" && own.length > 1 ? [fault, fault] : [fault];
}

/** True for one of several replicas with a volume, among which the app may fail over by itself. */
export function isMember(task: ChaosTask, all: readonly ChaosTask[]): boolean {
  const isSibling = ({ service, name }: ChaosTask) =>
    service === task.service && name !== task.name;
  return task.volume !== undefined && all.some(isSibling);
}

export function formatFault({ kind, service, dependency }: Fault): string {
  if (dependency !== undefined) return `${kind}:${service}/${dependency}`;
  return service === "" ? kind : `${kind}:${service}`;
}

/** Unlike its name, this tells the faults for a service's replicas apart. */
export function identifyFault(fault: Fault): string {
  return `${formatFault(fault)} ${fault.replica ?? ""}`;
}

export function isNodeFault({ kind }: Fault): boolean {
  return NODE_FAULTS.some((each) => each === kind);
}

/**
 * Picks a safe target, or says why to skip the fault. It takes the one that harms other services
 * least. Among equals the oldest task comes first, because lasting connections have moved to it
 * during the earlier faults. `active` are the faults that it would overlap.
 */
export function planFault(
  fault: Fault,
  view: ChaosView,
  previousTarget?: string,
  active: readonly PlannedFault[] = [],
): Result<PlannedFault, Hazard> {
  const candidates = listCandidates(fault, view);
  const weakened = applyFaults(view, active);
  const hazards = candidates.map(
    (candidate) => findCollision(candidate, active) ?? findHazard(candidate, weakened),
  );
  const isRepeat = ({ target }: PlannedFault): number => Number(target === previousTarget);
  const [best] = candidates
    .filter((_, at) => hazards[at] === undefined)
    .sort((a, b) => weighHarm(a, view) - weighHarm(b, view) || isRepeat(a) - isRepeat(b));
  if (best) return ok(best);

  const cause = `${fault.replica ?? (fault.service || "the leader")} is not running`;
  return fail(hazards[0] ?? { cause, remedy: "Start it, unless it is meant to end." });
}

/**
 * True if `fault` would only repeat `earlier`: a node's fault depends on the node and its tasks,
 * not on the service that it was planned for. `standsFor` are the faults that `earlier` has already
 * replaced. It counts once for each service, because a service's second freeze is meant to follow.
 */
export function repeatsFault(
  fault: PlannedFault,
  earlier: PlannedFault,
  standsFor: readonly Fault[] = [],
): boolean {
  if (!isNodeFault(fault) || fault.kind !== earlier.kind) return false;
  if (fault.target !== earlier.target) return false;
  if ([earlier, ...standsFor].some(({ service }) => service === fault.service)) return false;
  return fault.tasks.every(({ name }) => earlier.tasks.some((task) => task.name === name));
}

export function getHitNode(fault: PlannedFault): string | undefined {
  return isNodeFault(fault) || fault.kind === "kill-leader" ? fault.target : undefined;
}

/** The managers notice a fault late, so their view still counts a manager that has one. */
function applyFaults({ nodes, tasks }: ChaosView, active: readonly PlannedFault[]): ChaosView {
  const isLost = ({ name, manager }: ChaosNode): boolean =>
    manager !== undefined && active.some((fault) => getHitNode(fault) === name);
  return {
    nodes: nodes.map((node) => (isLost(node) ? { ...node, manager: "unreachable" } : node)),
    tasks,
  };
}

/** A second fault on one target would undo the first, or find nothing to hit. */
function findCollision(fault: PlannedFault, active: readonly PlannedFault[]): Hazard | undefined {
  const node = fault.kind === "kill-task" ? fault.tasks[0]?.node : getHitNode(fault);
  const collides = (other: PlannedFault): boolean => {
    if (node !== undefined && node === getHitNode(other)) return true;
    return formatFault(other) === formatFault(fault) && other.target === fault.target;
  };
  const other = active.find(collides);
  return other && { cause: `${other.target} has a fault already`, remedy: "Try another seed." };
}

/** Adds up the shares of other services that a fault hits. An only replica weighs most. */
export function weighHarm(fault: PlannedFault, { tasks }: ChaosView): number {
  return fault.tasks
    .filter(({ service }) => service !== fault.service)
    .map(({ service }) => 1 / tasks.filter((task) => task.service === service).length)
    .reduce((sum, share) => sum + share, 0);
}

function listCandidates(fault: Fault, { nodes, tasks }: ChaosView): readonly PlannedFault[] {
  const own = tasks.filter(({ service }) => service === fault.service);
  // After a blue-green update, the older task of a slot gets no requests.
  const serving = own
    .filter((task) => task === own.findLast(({ name }) => name === task.name))
    .filter(({ name }) => name === (fault.replica ?? name));
  const aim = (target: string, hit: readonly ChaosTask[]) => ({ ...fault, target, tasks: hit });
  const listTasksOn = (name: string) => tasks.filter(({ node }) => node === name);
  switch (fault.kind) {
    case "kill-task":
      return serving.map((task) => aim(task.name, [task]));
    case "kill-leader":
      return nodes.filter(({ manager }) => manager === "leader").map(({ name }) => aim(name, []));
    case "cut-link":
    case "restart":
      return own.length === 0 ? [] : [aim(fault.dependency ?? fault.service, own)];
    default:
      return serving.map(({ node }) => aim(node, listTasksOn(node)));
  }
}

/** Says what the fault would do that cannot be undone, or that is not the app's to survive. */
export function findHazard(fault: PlannedFault, { nodes, tasks }: ChaosView): Hazard | undefined {
  const local = nodes.filter(({ isLocal }) => isLocal);
  const remote = fault.tasks.find((task) => !local.some(({ name }) => name === task.node));
  if (remote) return addSubject(remote.name, ON_JOINED_MACHINE);

  const hitsNode = getHitNode(fault) !== undefined;
  const node = hitsNode ? local.find(({ name }) => name === fault.target) : undefined;
  if (hitsNode && !node)
    return { ...ON_JOINED_MACHINE, cause: `${fault.target} is a joined machine` };

  const managers = nodes.filter(({ manager }) => manager);
  const remaining = managers.filter(
    (other) => other !== node && (other.manager === "leader" || other.manager === "reachable"),
  );
  if (node?.manager && !fault.mayEndMajority && remaining.length * 2 <= managers.length) {
    const cause = `the managers have no majority without ${node.name}`;
    return { cause, remedy: "Test it on a cluster with three managers." };
  }
  if (["kill-node", "freeze-node"].includes(fault.kind) && node?.hasContainers) {
    return { cause: `${node.name} runs a standalone container`, remedy: "Stop that container." };
  }

  // A singleton's lease may end during an election, wherever it runs.
  const singletons = node?.manager ? tasks.filter(({ isSingleton }) => isSingleton) : [];
  const endangered = [...fault.tasks, ...singletons].find(({ risk }) => risk);
  if (endangered?.risk) return addSubject(endangered.name, endangered.risk);

  const dependent = listDependents(fault.tasks, tasks).find(({ risk }) => risk);
  if (!dependent?.risk) return undefined;
  return addSubject(`${dependent.name} may fail without its dependency, and`, dependent.risk);
}

function addSubject(subject: string, { cause, remedy }: Hazard): Hazard {
  return { cause: `${subject} ${cause}`, remedy };
}

function listDependents(
  hit: readonly ChaosTask[],
  all: readonly ChaosTask[],
): readonly ChaosTask[] {
  const found = new Set(hit);
  for (const { service } of found) {
    for (const task of all) if (task.dependsOn?.includes(service)) found.add(task);
  }
  return [...found];
}

/**
 * A restart adds a version. Returns the version before the user's last real change, or the reason
 * to skip a restart that would drop it. `history` has the newest version first.
 */
export function findRollbackVersion(
  history: readonly ServiceVersion[],
): Result<number | undefined, Hazard> {
  const changed = history.findIndex(({ changes }) =>
    changes.some(({ path }) => !path.endsWith("ForceUpdate")),
  );
  const version = changed < 0 ? undefined : history[changed + 1]?.version;
  if (version === undefined || changed + 1 < EARLIER_VERSIONS_MAX) return ok(version);
  return fail({
    cause: `it would drop version ${version} from the history, which a rollback needs`,
    remedy: "Change the service first, or create it again.",
  });
}
