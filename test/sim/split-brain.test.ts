/** Which manager may force a new cluster, and what happens if two sides lead afterwards. */
import { must } from "@skein/common/assert";
import { configId } from "@skein/common/ids";
import { ALERT_TEXT_BYTES_MAX } from "@skein/manager/api/alerts/format";
import { refuseForce } from "@skein/manager/api/force-refusal";
import { replicationStatus } from "@skein/manager/api/shell/manager-backend";
import { findClusterProblems } from "@skein/manager/api/status/problems";
import { listNewestLogs } from "@skein/manager/replication/status";
import type { Command } from "@skein/manager/store/command";
import { expect } from "chai";
import { expectSplit, leads, reportsSplit, startCluster } from "./world/quorum-recovery.ts";
import type { SimNode } from "./world/sim-node.ts";
import { World } from "./world/world.ts";

const STEP_MS = 30_000;
const SEED = 2;

type Five = [SimNode, SimNode, SimNode, SimNode, SimNode];

function inWorld(test: (world: World, managers: Five) => void): () => void {
  return () => {
    const world = new World({ seed: SEED, managers: 5, workers: 0, mayFork: true });
    startCluster(world);
    for (const node of world.managers) node.mayBeExpelled = true;
    test(world, world.managers as Five);
  };
}

function inspect({ config, manager }: SimNode) {
  const { view } = must(manager, "a manager");
  const raft = replicationStatus(config, must(manager, "a manager"));
  const [problem] = findClusterProblems({ view, raft });
  return { problem, refusal: refuseForce(view, raft, config.nodeId) };
}

function createConfig(name: string): Command {
  const spec = { name, labels: {}, data: Uint8Array.of(1) };
  return { kind: "create-config", configId: configId(name), spec };
}

function force(world: World, node: SimNode): void {
  node.killManager(false);
  node.startManager(true);
  world.until(`${node.name} leads`, STEP_MS, () => leads(node));
}

describe("the survivor of a lost quorum, simulated", () => {
  it("has the highest last term, and then the highest last index", () => {
    const ends = [[2, 90], [3, 7], [3, 8], [3, 8], undefined] as const;
    const logs = ends.map((end, at) => ({
      nodeId: `m${at}`,
      address: "",
      end: end && { lastTerm: end[0], lastIndex: end[1] },
    })) as Parameters<typeof listNewestLogs>[0];
    expect(listNewestLogs(logs).map(({ nodeId }) => nodeId)).to.deep.equal(["m2", "m3"]);
  });

  it(
    "is the one with the newer log, until that one stops",
    inWorld((world, [behind, ahead, ...lost]) => {
      behind.lose();
      world.write(createConfig("missed"));
      world.run(1000);
      for (const node of lost) node.lose();
      // A leader that has not stepped down yet would send the missing entries.
      world.run(3000);
      behind.startManager();
      world.run(3000);

      for (const node of [behind, ahead]) {
        expect(inspect(node).problem?.remedy).to.include(`force-new-cluster ${ahead.name}`);
      }
      expect(inspect(ahead).refusal).to.equal(undefined);
      expect(inspect(behind).refusal?.code).to.equal("newer-log");
      expect(inspect(behind).refusal?.message).to.include(`force-new-cluster ${ahead.name}`);

      ahead.killManager(false);
      world.run(500);
      expect(inspect(behind).refusal).to.equal(undefined);
      expect(inspect(behind).problem?.survivor).to.equal(behind.name);
    }),
  );

  it(
    "is either of two with equal logs, and both advise the same",
    inWorld((world, [first, second, ...lost]) => {
      world.run(3000);
      for (const node of world.nodes) node.killWorker();
      for (const node of lost) node.lose();
      world.run(3000);
      for (const node of [first, second]) {
        expect(inspect(node).refusal).to.equal(undefined);
        expect(inspect(node).problem?.survivor).to.equal(first.name);
      }
    }),
  );

  it(
    "is not one that is cut off from a leader that its neighbour still follows",
    inWorld((world) => {
      const leader = must(world.leader(), "a leader");
      const [cut, neighbour, ...rest] = world.managers.filter((node) => node !== leader) as Five;
      for (const other of [leader, ...rest]) {
        world.network.cut(cut.config.address, other.config.address);
        world.network.cut(other.config.address, cut.config.address);
      }
      world.run(15_000);
      world.write(createConfig("missed"));
      world.run(3000);
      expect(inspect(cut).refusal?.message).to.include(`${neighbour.name} has a newer log`);
    }),
  );

  it(
    "may be a member that the other's log does not list",
    inWorld((world, [behind, ahead, ...lost]) => {
      behind.lose();
      ahead.wipeManager();
      ahead.startManager();
      world.until("the new member votes", STEP_MS, () => world.everyManagerVotes());
      for (const node of lost) node.lose();
      world.run(3000);
      behind.startManager();
      world.run(5000);
      expect(inspect(behind).refusal?.message).to.include(`${ahead.name} has a newer log`);
      expect(inspect(ahead).refusal).to.equal(undefined);
    }),
  );
});

describe("two sides that lead, simulated", () => {
  function partition(world: World, ...sides: readonly SimNode[][]): void {
    world.network.partition(sides.map((side) => side.map(({ config }) => config.address)));
    world.run(15_000);
  }

  function remove(world: World, side: readonly SimNode[], nodes: readonly SimNode[]): void {
    for (const { config } of nodes) {
      const { nodeId } = config;
      const { manager } = must(side.find(leads), "a leader");
      manager?.propose({ kind: "remove-node", nodeId, force: true }, undefined, () => undefined);
      world.run(1000);
      expect(manager?.view.nodes.get(nodeId)).to.equal(undefined);
    }
  }

  for (const removers of [[], ["forced"], ["old"], ["forced", "old"]]) {
    it(
      `both report it, after removals by: ${removers.join(", ") || "neither"}`,
      inWorld((world, [forced, ...old]) => {
        partition(world, [forced], old);
        force(world, forced);
        if (removers.includes("forced")) remove(world, [forced], old);
        if (removers.includes("old")) remove(world, old, [forced]);
        expect(world.managers.some(reportsSplit)).to.equal(false);

        world.network.heal();
        expectSplit(world, [forced], old);
        for (const node of world.managers) {
          const { problem } = inspect(node);
          expect(problem).to.include({ kind: "split-brain", severity: "critical" });
          expect(problem?.remedy.length).to.be.below(ALERT_TEXT_BYTES_MAX);
        }

        // Neither a restart nor the election that follows it ends a side.
        const leader = must(old.find(leads), "a leader");
        leader.killManager(false);
        world.run(2000);
        leader.startManager();
        expectSplit(world, [forced], old);

        forced.lose();
        world.until("the report ends", STEP_MS, () => !old.some(reportsSplit));
      }),
    );
  }

  it(
    "both report it after two forces, and so do the managers that rejoined one",
    inWorld((world, [first, second, ...others]) => {
      for (const node of others) node.lose();
      partition(world, [first, ...others], [second]);
      force(world, first);
      force(world, second);
      for (const node of others) {
        node.startAll();
        world.run(10_000);
      }
      world.network.heal();
      expectSplit(world, [first, ...others], [second]);
    }),
  );

  it(
    "the report ends when one side still runs, but without a quorum",
    inWorld((world, [forced, left, ...lost]) => {
      const old = [left, ...lost];
      partition(world, [forced], old);
      force(world, forced);
      remove(world, [forced], old);
      remove(world, old, [forced]);
      world.network.heal();
      expectSplit(world, [forced], old);

      for (const node of lost) node.lose();
      world.until("the report ends", STEP_MS, () => ![forced, left].some(reportsSplit));
      world.run(STEP_MS);
      expect([forced, left].some(reportsSplit)).to.equal(false);
      expect(left.managerLives).to.equal(true);
    }),
  );

  it(
    "a leader that was paused during the force is not a second side",
    inWorld((world) => {
      const stale = must(world.leader(), "a leader");
      const [forced, ...lost] = world.managers.filter((node) => node !== stale) as Five;
      stale.stop();
      for (const node of lost) node.lose();
      force(world, forced);
      world.run(4000);

      const { raftId } = stale;
      stale.continue();
      world.until("it rejoins", STEP_MS, () => {
        expect(world.managers.some(reportsSplit)).to.equal(false);
        return stale.raftId !== raftId;
      });
    }),
  );
});
