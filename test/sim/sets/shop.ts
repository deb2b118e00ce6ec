/** The stack of the recovery simulator, and what its cluster must look like at rest. */
import { assert, must } from "@skein/common/assert";
import { serviceId } from "@skein/common/ids";
import type { Node } from "@skein/common/model/node";
import type { ServiceSpec } from "@skein/common/model/service";
import { STACK_LABEL } from "@skein/common/model/stack";
import { isTerminal } from "@skein/common/model/task-state";
import type { VolumeSet } from "@skein/common/model/volume-set";
import { findSetProblems } from "@skein/manager/api/volumes/set-status/problems";
import { withVolumePolicy } from "@skein/manager/store/volumes/policy";
import { listSources, withSources } from "../volumes/specs.ts";
import { serviceSpec } from "../world/operator.ts";
import { drawRequest, planLabels } from "./backup-actions.ts";
import { describeSpec, SCHEDULE } from "./cluster-actions.ts";
import { findExclusion, withConstraints } from "./constraints.ts";
import { waitFor } from "./drills.ts";
import { findUnsaved } from "./final-checks.ts";
import { isPerNode } from "./set-disk.ts";
import { describeSet, type SetWorld } from "./set-world.ts";

const JOB = "report";

export interface Settings {
  readonly constraints: readonly string[];
  /** It asks for a standby with `skein.snapshot.schedule`. */
  readonly isLabeled: boolean;
}

function buildSpec(name: string, env: readonly string[]): ServiceSpec {
  const spec = serviceSpec(name, 1, 0);
  const process = { ...spec.task.process, env: [...env, "STOP_MS=0"] };
  return { ...spec, labels: { [STACK_LABEL]: "shop" }, task: { ...spec.task, process } };
}

/** Creates or updates the service that mounts the volume of its own name. */
export function putService(sim: SetWorld, name: string, settings: Settings): void {
  const bare = withConstraints(withSources(buildSpec(name, []), [name]), settings.constraints);
  const labels = { ...bare.labels, ...(settings.isLabeled && SCHEDULE) };
  const mode = isPerNode(name) ? ({ kind: "global" } as const) : bare.mode;
  const spec = withVolumePolicy({ ...bare, labels, mode });
  const { version } = sim.history.view.serviceByName(name) ?? {};
  const change = { serviceId: serviceId(name), spec };
  sim.world.note(`deploy ${describeSpec(spec)}`);
  if (version === undefined) sim.world.write({ kind: "create-service", ...change });
  else sim.world.write({ kind: "update-service", ...change, version, rollback: false });
  const stored = sim.history.view.serviceByName(name)?.spec;
  assert(stored !== undefined && describeSpec(stored) === describeSpec(spec), `${name} is refused`);
}

/** It runs every minute, mounts nothing and names no dependency. */
export function createJob({ world, random }: SetWorld): void {
  const missed = random.pick(["latest", "skip"] as const);
  const overlap = random.pick(["skip", "replace"] as const);
  const schedule = { cron: "* * * * *", missed, overlap };
  const mode = { kind: "replicated-job", completions: 1, concurrent: 1, schedule } as const;
  const spec = { ...buildSpec(JOB, ["EXIT=0", "RUN_MS=200"]), mode };
  world.write({ kind: "create-service", serviceId: serviceId(JOB), spec });
}

/** How many runs of the job have got a node. */
export function countRuns({ history }: SetWorld): number {
  return [...history.placements.values()].filter(({ task }) => task.serviceName === JOB).length;
}

export function findOpenRun({ history }: SetWorld): string | undefined {
  const tasks = history.view.tasks.list();
  const open = tasks.find((task) => task.serviceName === JOB && !isTerminal(task.status.state));
  return open && `a run is ${open.status.state}`;
}

export function findSet({ sets }: SetWorld, name: string): VolumeSet {
  const set = sets.find(({ volumes }) => volumes.includes(name));
  return must(set, `the set of ${name}`);
}

/** Waits until all tasks run that can, asks for a backup, and waits until that is complete. */
export function backUpShop(sim: SetWorld): void {
  waitFor(sim, "the shop runs", () => findIdleTask(sim));
  sim.world.write(planLabels(sim, drawRequest(sim)));
  waitFor(sim, "the shop is saved", () => {
    const faults = sim.sets.map((set) => findStandbyFault(sim, set));
    return findUnsaved(sim) ?? faults.find((fault) => fault !== undefined);
  });
}

function listServers({ servers, history }: SetWorld): readonly Node[] {
  return servers.flatMap(({ config }) => history.view.nodes.get(config.nodeId) ?? []);
}

/** A service runs on its data, and a global one also on each other node that it may use. */
export function findIdleTask(sim: SetWorld): string | undefined {
  for (const { spec } of sim.history.services) {
    const [name] = listSources(spec.task);
    if (name === undefined) continue;
    const findDirectory = (node: Node) => sim.disk(node.description.hostname).present.get(name);
    const hasData = (node: Node): boolean => {
      const directory = findDirectory(node);
      return directory !== undefined && !sim.ledger.isReplaced(directory);
    };
    const runs = (node: Node): boolean =>
      findDirectory(node)?.isWritten === true &&
      sim.isUsed(sim.node(node.description.hostname), name);

    const allowed = listServers(sim).filter((node) => findExclusion(spec, node) === undefined);
    const isNew = !listServers(sim).some(hasData);
    if (isNew && allowed.length > 0) return `${spec.name} does not start`;
    for (const node of listServers(sim)) {
      const isWanted = hasData(node) || (isPerNode(name) && allowed.includes(node));
      if (!isWanted || runs(node)) continue;
      const breach = { kind: "a service does not run on its data", spec, node } as const;
      const fault = sim.excuses.findFault(breach, `${spec.name} does not run on ${node.id}`);
      if (fault !== undefined) return fault;
    }
  }
  return undefined;
}

/** A standby is on another node that its service may use. If there is none, it is reported. */
function findStandbyFault(sim: SetWorld, set: VolumeSet): string | undefined {
  const { standbys, excuses } = sim;
  const { standby, nextStandby, owner, operation, volumes } = set;
  // Its restore was cancelled, and its server is gone. So there is no volume to protect.
  if (!listServers(sim).some(({ id }) => id === owner?.nodeId)) return undefined;
  if (operation || nextStandby || !standby?.snapshot) return `not at rest: ${describeSet(set)}`;
  const subject = `the standby of ${volumes} on ${standby.nodeName}`;
  const isLabeled = standbys.isLabeled(set);

  if (standby.nodeId === owner?.nodeId) {
    const [other] = standbys.listOtherNodes(set);
    if (isLabeled && other !== undefined) return `${subject} could be on ${other.id}`;
    const message = `${subject} is beside its volume`;
    return excuses.findFault({ kind: "a standby is beside its volume", set }, message);
  }

  const unmet = standbys.findExclusion(set, standby);
  if (unmet === undefined) return undefined;
  const allowed = standbys.findAllowedNode(set);
  if (allowed !== undefined) return `${subject} could be on ${allowed.id}`;
  const isReported = findSetProblems(sim.history.view, [], sim.wall).some(
    ({ object, problem }) =>
      object === `volume ${volumes[0]}` && problem.includes(standby.nodeName),
  );
  if (!isReported) return `${subject} breaks ${unmet}, and is not reported`;
  return excuses.findFault(
    { kind: "a standby is on an excluded node", set, standby, event: "stays", isLabeled },
    `${subject} breaks ${unmet}`,
  );
}
