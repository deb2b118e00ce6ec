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

/** Where constraints allow it, a replica runs on its data, and a global task on each. */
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
    const idle = allowed
      .filter((node) => isPerNode(name) || hasData(node))
      .find((one) => !runs(one));
    if (idle !== undefined) return `${spec.name} does not run on ${idle.id}`;
  }
  return undefined;
}

/**
 * A standby is on another node that its service may use. Without one, a labeled standby is on any
 * other node. An automatic one is beside its volume, or has stayed where it was and is reported.
 */
function findStandbyFault(sim: SetWorld, set: VolumeSet): string | undefined {
  const { standby, nextStandby, owner, operation, volumes } = set;
  // Its restore was cancelled, and its server is gone.
  if (!listServers(sim).some(({ id }) => id === owner?.nodeId)) return undefined;
  if (operation || nextStandby || !standby?.snapshot) return `not at rest: ${describeSet(set)}`;
  const subject = `the standby of ${volumes} on ${standby.nodeName}`;
  const isBeside = standby.nodeId === owner?.nodeId;
  const isExcluded = !isBeside && sim.standbys.findExclusion(set, standby) !== undefined;
  if (!isBeside && !isExcluded) return undefined;

  const others = listServers(sim).filter(({ id }) => id !== owner?.nodeId);
  const allowed = others.find(({ id }) => !sim.standbys.findExclusion(set, { nodeId: id }));
  const isLabeled = sim.standbys.isLabeled(set);
  const better = isBeside && isLabeled ? others[0] : undefined;
  if (better !== undefined) return `${subject} could be on ${better.id}`;
  // A global service has its own volume on an allowed node, so no node suits a promotion.
  const mayStay = isExcluded && (!isLabeled || volumes.some(isPerNode));
  if (allowed !== undefined && !mayStay) return `${subject} could be on ${allowed.id}`;
  if (isBeside) return undefined;

  const isReported = findSetProblems(sim.history.view, [], sim.wall).some(
    ({ object, problem }) =>
      object === `volume ${volumes[0]}` && problem.includes(standby.nodeName),
  );
  return isReported ? undefined : `${subject} breaks a constraint, and is not reported`;
}
