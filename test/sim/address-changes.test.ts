/** Machines boot with other addresses. The certificates say who is where. */
import { must } from "@skein/common/assert";
import { clusterId, configId, nodeId } from "@skein/common/ids";
import type { LinkAcceptor } from "@skein/common/io/network";
import { replicationStatus } from "@skein/manager/api/shell/manager-backend";
import { findClusterProblems } from "@skein/manager/api/status/problems";
import { expect } from "chai";
import { addressesAreRecorded, loseAndRenumber } from "./world/address-changes.ts";
import { served } from "./world/checks.ts";
import { leads, startCluster } from "./world/quorum-recovery.ts";
import { nodesReady } from "./world/run-seed.ts";
import type { SimNode } from "./world/sim-node.ts";
import { World } from "./world/world.ts";

const HEALED_MS = 20_000;

describe("addresses that change at a reboot", () => {
  const PERMUTATIONS: readonly (readonly [managers: number, hosts: readonly number[]])[] = [
    [1, [2, 3, 1]],
    [3, [1, 3, 2, 4]],
    [3, [2, 3, 1, 4]],
    [3, [3, 1, 2, 4]],
    [3, [4, 5, 6, 2, 3, 1]],
    [5, [2, 3, 4, 5, 6, 1]],
  ];
  for (const [managers, order] of PERMUTATIONS) {
    it(`heal by themselves: ${managers} of ${order.join(" ")} are managers`, () => {
      const world = start(managers, order.length - managers);
      const members = listMembers(world);
      const original = world.nodes.map(({ config }) => config.address);

      reboot(
        world,
        order.map((host) => `10.0.0.${host}`),
      );
      expectHealed(world);
      reboot(world, original);
      expectHealed(world);

      expect(listMembers(world)).to.deep.equal(members);
    });
  }

  for (const managers of [1, 3, 5]) {
    it(`need one hint if all are new, with ${managers} managers`, () => {
      const world = start(managers, 2);
      const members = listMembers(world);
      rebootElsewhere(world);
      expect(world.workers.some((node) => node.hasSession)).to.equal(false);

      const [first, ...others] = world.nodes;
      first?.manager?.search.hint(others.map(toManagerAddress));

      expectHealed(world);
      expect(listMembers(world)).to.deep.equal(members);
    });
  }

  it("also heal if every other node gets the address of one manager", () => {
    const world = start(5, 1);
    rebootElsewhere(world);

    const hint = world.managers.slice(0, 1).map(toManagerAddress);
    for (const node of world.nodes.slice(1))
      (node.manager?.search ?? node.liveWorker?.finder)?.hint(hint);

    expectHealed(world);
  });

  it("let workers find the only manager at a new address, although they swapped theirs", () => {
    const world = start(1, 2);
    reboot(world, ["10.0.9.1", "10.0.0.3", "10.0.0.2"]);
    expectHealed(world);
  });

  it("let a worker that cannot be dialled find the only manager", () => {
    const world = start(1, 2);
    world.network.shield("10.0.0.3");
    reboot(world, ["10.0.0.2", "10.0.0.1", "10.0.0.3"]);
    expectHealed(world);
  });

  it("reach a manager among more addresses than one round dials", () => {
    const world = start(3, 1);
    rebootElsewhere(world);

    const wrong = Array.from({ length: 70 }, (_, at) => `10.0.8.${at}:2377`);
    world.managers[0]?.manager?.search.hint([...wrong, ...world.nodes.map(toManagerAddress)]);

    world.until("a leader", HEALED_MS, () => world.leader() !== undefined);
  });

  it("do not keep a snapshot from a manager without which there is no majority", () => {
    const world = start(3, 1);
    const followers = world.managers.filter((node) => node !== world.leader());
    const [behind, lost] = followers as [SimNode, SimNode];
    loseAndRenumber([behind], ["10.0.9.9"]);
    // A simulated manager compacts its log after 200 entries at most.
    for (let at = 0; at < 240; at += 1) writeConfig(world, `config-${at}`);

    lost.lose();
    behind.startAll();

    writeConfig(world, "after");
    expect(behind.manager?.view.configs.get(configId("config-0"))).not.to.equal(undefined);
  });

  it("are explained by the status, which advises a hint and no forced cluster", () => {
    const world = start(5, 1);
    rebootElsewhere(world);
    const first = must(world.managers[0], "a manager");
    const manager = must(first.manager, "its process");

    manager.search.hint(["10.0.9.2:2377"]);
    world.run(5000);

    const raft = replicationStatus(first.config, manager);
    const [found] = findClusterProblems({ view: manager.view, raft });
    expect(found?.problem).to.match(
      /; 10\.0\.9\.1 is now manager-1; 10\.0\.9\.2 is now manager-2$/,
    );
    expect(found?.remedy).to.match(/run on manager-1, .*: skein swarm join ADDRESS\.\.\.$/);
    expect(JSON.stringify(found)).not.to.match(/force|survivor/);
  });

  it("are not disturbed by another cluster at the old addresses", () => {
    const world = start(3, 1);
    rebootElsewhere(world);
    const admitted: string[] = [];
    const accept: LinkAcceptor = (peer) => `admitted ${admitted.push(peer.nodeId)}`;
    for (const host of ["10.0.0.1", "10.0.0.2", "10.0.0.3"]) {
      world.network.setDown(host, false);
      // It even has the id of a member.
      const id = nodeId("node-manager-2");
      const identity = { nodeId: id, role: "manager", clusterId: clusterId("other") } as const;
      const stranger = world.network.join({ identity, host, clock: world.clock.process() });
      stranger.listen(`${host}:2377`, { "/ping": accept, "/raft": accept }, () => undefined);
    }
    world.run(6000);

    world.managers[0]?.manager?.search.hint(world.nodes.map(toManagerAddress));

    expectHealed(world);
    expect(admitted).to.deep.equal([]);
  });

  it("do not lead a worker to the managers that a forced new cluster dropped", () => {
    const world = new World({ seed: 3, managers: 3, workers: 1, mayFork: true });
    startCluster(world);
    const [survivor, ...old] = world.managers as [SimNode, ...SimNode[]];
    const worker = must(world.workers[0], "a worker");
    for (const node of old) node.lose();
    survivor.killManager(false);
    survivor.startManager(true);
    world.run(8000);
    // After a restart and a session, the agent itself no longer dials the old managers.
    worker.killWorker();
    worker.startWorker();
    world.until("its session", HEALED_MS, () => worker.hasSession);

    survivor.lose();
    for (const node of old) node.startManager();
    world.until("a second leader", HEALED_MS, () => old.some(leads));
    world.run(10_000);

    expect(worker.liveWorker?.finder.search.found.size).to.equal(2);
    expect(worker.hasSession).to.equal(false);

    worker.liveWorker?.finder.hint(old.map(toManagerAddress));
    world.until("it follows the user's choice", HEALED_MS, () => worker.hasSession);
  });
});

const KEPT = configId("kept");

function start(managers: number, workers: number): World {
  const world = new World({ seed: 7, managers, workers });
  startCluster(world);
  writeConfig(world, KEPT);
  world.run(3000);
  return world;
}

function writeConfig(world: World, name: string): void {
  const spec = { name, labels: {}, data: Uint8Array.of(1) };
  world.write({ kind: "create-config", configId: configId(name), spec });
}

function reboot(world: World, hosts: readonly string[]): void {
  loseAndRenumber(world.nodes, hosts);
  world.start();
}

/** Nothing responds at the old addresses. */
function rebootElsewhere(world: World): void {
  for (const { config } of world.nodes) world.network.setDown(config.address, true);
  const old = world.nodes.map(({ config }) => config.address);
  reboot(
    world,
    old.map((host) => host.replace("10.0.0.", "10.0.9.")),
  );
  world.run(6000);
}

function expectHealed(world: World): void {
  world.until("the addresses are recorded", HEALED_MS, () => addressesAreRecorded(world));
  world.until("all runs", HEALED_MS, () => nodesReady(world) && served(world));
  world.until("all sessions", HEALED_MS, () => world.nodes.every((node) => node.hasSession));
  expect(world.leader()?.manager?.view.configs.get(KEPT)).not.to.equal(undefined);
  world.run(3000);
}

/** A manager that discards its log gets a new id. */
function listMembers(world: World): readonly string[] | undefined {
  return world.leader()?.manager?.status().raft.configuration.voters;
}

function toManagerAddress({ config }: SimNode): string {
  return `${config.address}:${config.managerPort}`;
}
