/** Restores a whole cluster from off site onto new machines, as `skein swarm init` would. */
import { assert, must } from "@skein/common/assert";
import { clusterId, logIndex, nodeId, term } from "@skein/common/ids";
import { RESTORE_INDEX_AHEAD } from "@skein/common/limits";
import type { NodeConfig } from "@skein/common/model/node-config";
import { REBUILD_WAIT_MS, type RestorePlan, type SetRestore } from "@skein/common/wire/backup";
import { planCancel } from "@skein/manager/leader/volumes/sets/requests";
import { rebaseSnapshot } from "@skein/manager/store/rebase";
import type { Restore } from "../world/manager-shell.ts";
import { passTime } from "./backup-actions.ts";
import { admitEverywhere, findExclusion } from "./constraints.ts";
import type { Upload } from "./destination.ts";
import { waitFor } from "./drills.ts";
import { describeSet, HOUR_MS, SetWorld } from "./set-world.ts";
import { backUpShop, countRuns, findIdleTask, findOpenRun, putService } from "./shop.ts";

/** The newest snapshot of the set. */
export function findNewestUpload({ destination }: SetWorld, setId: string): Upload {
  const own = destination.uploads.filter(({ repository }) => repository.endsWith(setId));
  const [newest] = own.toSorted((a, b) => b.epoch - a.epoch || b.takenAt - a.takenAt);
  return must(newest, "a snapshot off site");
}

/** The new machines have empty disks. The old cluster makes no further step. */
export function createRebuiltWorld(
  old: SetWorld,
  options: { readonly keepsNames: boolean; readonly workers?: number },
): SetWorld {
  const seed = old.random.below(2 ** 32);
  const { keepsNames, workers = old.random.below(3) } = options;
  const configure = ({ bootstrap: _members, ...config }: NodeConfig): NodeConfig => ({
    ...config,
    clusterId: clusterId("restored"),
    nodeId: nodeId(`new-${config.nodeId}`),
    name: keepsNames ? config.name : `new-${config.name}`,
    availability: "active",
  });
  const layout = { seed, managers: 1, workers, configure, restore: takeBackup(old) };
  const sim = new SetWorld(layout, old.destination);
  sim.world.clock.skipWall(old.wall - sim.world.clock.wall() + 2 * HOUR_MS);
  sim.ledger.latest = old.ledger.latest;

  // Each restore has the ID of its set.
  for (const { id } of old.sets) {
    const content = findNewestUpload(old, id).files;
    sim.ledger.consents.set(id, { keeps: () => false, content, mayBeSplit: false });
    sim.starts.awaited.set(id, [...content.keys()]);
  }
  sim.count(`clusters restored under ${keepsNames ? "their old" : "other"} host names`);
  return sim;
}

function takeBackup(old: SetWorld): Restore {
  const { store, view } = must(old.world.leader()?.manager, "a leader");
  const bytes = store.snapshot();
  const sets = old.sets.map(({ id: setId }): SetRestore => {
    const { repository, id, epoch, files } = findNewestUpload(old, setId);
    return { setId, repository, snapshotId: id, epoch, volumes: [...files.keys()] };
  });

  return (config, at) => {
    const { name, role, availability, address, taskPool } = config;
    const raftId = must(config.raftId, "a Raft ID");
    const member = { raftId, address: `${address}:${config.managerPort}` };
    const previous = old.servers.find((node) => node.name === name);
    const from = previous && { from: previous.config.nodeId };
    const absent = old.servers
      .filter((node) => node !== previous)
      .map(({ config: { nodeId: id, name } }) => {
        return { nodeId: id, from: id, name, role: "worker", availability, address: "" } as const;
      });
    const plan: RestorePlan = {
      format: 1,
      at,
      index: logIndex(view.index + RESTORE_INDEX_AHEAD),
      cluster: { id: config.clusterId, name: config.clusterName, taskPool },
      nodes: [
        { nodeId: config.nodeId, name, role, availability, address, member, ...from },
        ...absent,
      ],
      offsite: { destination: { key: "none", box: "AA==" }, sets },
    };
    const state = rebaseSnapshot(bytes, plan);
    assert(state.ok, "the backup cannot be restored");
    const addresses = { [raftId]: { nodeId: config.nodeId, address: member.address } };
    const configuration = { voters: [raftId], learners: [], addresses };
    return { meta: { index: plan.index, term: term(1), configuration }, state: state.value };
  };
}

/** The servers join one by one, and the operator then gives them what the constraints ask for. */
export function runRebuild(sim: SetWorld): void {
  const { world, random } = sim;
  sim.isFaulty = random.once(2);
  sim.stalled.add("restore");
  for (const node of sim.servers) {
    node.startAll();
    world.until(`${node.name} has joined`, 30_000, () => node.hasSession);
    world.run(random.between(200, 1000));
    if (random.once(2)) admitEverywhere(sim);
  }

  // The job becomes due, and the wait for missing servers ends.
  passTime(sim, REBUILD_WAIT_MS);
  sim.count("runs that are due while a cluster is restored");
  world.run(random.between(500, 1500));
  admitEverywhere(sim);
  dropConstraints(sim);
  if (random.once(2)) removeOldNodes(sim);
  sim.stalled.clear();
  if (sim.isFaulty) world.run(4000);
  sim.isFaulty = false;

  waitFor(sim, "the volumes are back", () => {
    // A failed fetch is repeated after a pause.
    if (sim.sets.some(({ operation }) => operation?.failure)) passTime(sim, 60_000);
    return findUnrestored(sim) ?? findIdleTask(sim);
  });
  dropConstraints(sim);
  // A run that has waited for the restore would make the schedule skip the next one.
  waitFor(sim, "the late run ends", () => findOpenRun(sim));
  const runs = countRuns(sim);
  passTime(sim, 60_000);
  waitFor(sim, "the schedule resumes", () => (countRuns(sim) > runs ? undefined : "no run starts"));
  cancelSurplus(sim);
  backUpShop(sim);
}

/** Drops constraints that exclude every server, or all that have the service's data. */
function dropConstraints(sim: SetWorld): void {
  const { view, services } = sim.history;
  for (const { spec } of services) {
    const holders = sim.servers.filter(({ name }) => sim.disk(name).present.has(spec.name));
    const isExcluded = (holders.length > 0 ? holders : sim.servers).every(({ config }) =>
      findExclusion(spec, must(view.nodes.get(config.nodeId), "a node")),
    );
    const isLabeled = "skein.snapshot.schedule" in spec.labels;
    if (isExcluded) putService(sim, spec.name, { constraints: [], isLabeled });
  }
}

function removeOldNodes({ world, history, servers }: SetWorld): void {
  for (const { id } of history.view.nodes.list()) {
    if (servers.some(({ config }) => config.nodeId === id)) continue;
    world.write({ kind: "remove-node", nodeId: id, force: true });
  }
}

/** Each snapshot is on a disk. */
function findUnrestored(sim: SetWorld): string | undefined {
  const { view } = sim.history;
  for (const { id, volumes } of sim.sets) {
    const [name = ""] = volumes;
    if (!sim.starts.awaited.has(id) || hasSnapshot(sim, name, [id])) continue;
    const spec = must(view.serviceByName(name), "the service").spec;
    const free = sim.servers
      .filter(({ config }) => !findExclusion(spec, must(view.nodes.get(config.nodeId), "a node")))
      .find((node) => !hasSnapshot(sim, name, [...sim.starts.awaited.keys()], node.name));
    const fault = sim.excuses.findFault(
      { kind: "a snapshot is not restored", name, free: free?.name },
      `${name} is not restored: ${describeSet(must(view.volumeSets.get(id), "the set"))}`,
    );
    if (fault !== undefined) return fault;
  }
  return undefined;
}

/** True if the volume's directory begins with the snapshot of one of these sets. */
function hasSnapshot(
  sim: SetWorld,
  name: string,
  ids: readonly string[],
  machine?: string,
): boolean {
  const snapshots = ids.flatMap((id) => [sim.ledger.consents.get(id)?.content?.get(name)]);
  return sim.disks
    .filter((disk) => disk.machine === (machine ?? disk.machine))
    .some(({ present }) => {
      const { writes = [] } = present.get(name) ?? {};
      return snapshots.some((saved) => saved?.every((write, at) => writes[at] === write));
    });
}

/** With fewer servers than before, some volumes of a global service have no node to go to. */
function cancelSurplus(sim: SetWorld): void {
  const { world, history, random } = sim;
  for (const { id, volumes, owner } of sim.sets) {
    if (hasSnapshot(sim, volumes[0] ?? "", [id]) || !sim.starts.awaited.has(id)) continue;
    const context = { view: history.view, wall: sim.wall, newId: () => random.id() };
    const planned = planCancel(context, { name: volumes[0] ?? "", nodeId: owner?.nodeId });
    assert(planned.ok, () => `the restore of ${volumes} cannot be cancelled`);
    world.write(planned.value.command);
  }
}
