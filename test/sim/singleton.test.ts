/**
 * A singleton never runs twice, under all faults of the simulator and with clocks that drift.
 *
 * It counts the copies whenever a process starts. `SKEIN_SINGLETON_SEEDS` sets the number of seeds.
 */

import { must } from "@skein/common/assert";
import { serviceId } from "@skein/common/ids";
import type { ServiceSpec } from "@skein/common/model/service";
import { validateNoSingletonLease } from "@skein/manager/api/nodes";
import { LEASE_MS_DEFAULT } from "@skein/manager/leader/dispatcher/limits";
import { leaseWaitMs } from "@skein/manager/leader/lessor";
import { COMMAND_VERSION } from "@skein/manager/store/command-version";
import { expect } from "chai";
import { IS_LONG } from "../support/tier.ts";
import { injectFaults } from "./world/faults.ts";
import { drainOne } from "./world/service-operations.ts";
import type { SimNode } from "./world/sim-node.ts";
import { World } from "./world/world.ts";

const SEEDS = Number(process.env["SKEIN_SINGLETON_SEEDS"] ?? (IS_LONG ? 6 : 3));

function buildSpec(leaseMs: number | undefined, forceUpdate = 0): ServiceSpec {
  const labels = leaseMs === undefined ? {} : { "skein.singleton.lease": `${leaseMs}ms` };
  const process = { image: "host", command: [], args: ["work"], env: [], labels };
  const task = { process, constraints: [], spread: [], forceUpdate };
  const mode = { kind: "replicated", replicas: 1 } as const;
  return { name: "one", labels: {}, task, mode, endpointMode: "vip", ports: [], engine: "{}" };
}

const copies = (world: World) => world.nodes.flatMap(({ machine }) => machine.running());
const getView = (world: World) => world.leader()?.manager?.view;

function findHolder(world: World): SimNode {
  return must(
    world.workers.find(({ machine }) => machine.running().length > 0),
    "a holder",
  );
}

/** Starts a singleton. A second copy, or a fencing token that does not grow, fails the test. */
function watched(seed: number, leaseMs: number | undefined): World {
  const world = new World({ seed, managers: 3, workers: 3 });
  world.start();
  world.until(
    "a cluster",
    20_000,
    () => getView(world)?.cluster?.clusterVersion === COMMAND_VERSION,
  );
  let token = 0;
  for (const { machine } of world.nodes) {
    machine.began = ({ env }) => {
      expect(copies(world).length, `copies at ${world.clock.now()}, seed ${seed}`).to.equal(1);
      if (leaseMs === undefined) return;
      expect(Number(env["SKEIN_FENCING_TOKEN"])).to.be.above(token);
      token = Number(env["SKEIN_FENCING_TOKEN"]);
    };
  }
  world.write({ kind: "create-service", serviceId: serviceId("one"), spec: buildSpec(leaseMs) });
  world.until("it runs", 10_000, () => copies(world).length === 1);
  world.run(2000);
  return world;
}

function cutOff(world: World, nodes: readonly SimNode[]): void {
  const sides = [nodes, world.nodes.filter((node) => !nodes.includes(node))];
  world.network.partition(sides.map((side) => side.map(({ config }) => config.address)));
}

/** Acts as a user: updates the service, drains a node, or removes and recreates the service. */
function meddle(world: World, leaseMs: number): void {
  const view = getView(world);
  if (view === undefined) return;
  const service = view.serviceByName("one");
  const spec = buildSpec(leaseMs, view.index);
  const draw = world.random.below(4);
  const drain = drainOne(view, world.random);
  const ignore = () => undefined;
  if (service === undefined || draw === 0) {
    if (service) world.propose({ kind: "remove-service", serviceId: service.id }, ignore);
    world.propose({ kind: "create-service", serviceId: serviceId(`s${view.index}`), spec }, ignore);
  } else if (draw === 1 && drain !== undefined) {
    world.propose(drain, ignore);
  } else {
    const { id, version } = service;
    world.propose(
      { kind: "update-service", serviceId: id, version, spec, rollback: false },
      ignore,
    );
  }
}

const LOSSES: Readonly<Record<string, (world: World, holder: SimNode) => void>> = {
  "is cut off": (world, holder) => cutOff(world, [holder]),
  "is cut off with the leader": (world, holder) =>
    cutOff(world, [holder, must(world.leader(), "a leader")]),
  "has a frozen agent": (_world, holder) => holder.stop(),
  "has lost its agent": (_world, holder) => holder.killWorker(),
};

describe("a singleton in the simulator", function singleton() {
  this.timeout(this.timeout() + SEEDS * 30_000);

  for (const [what, lose] of Object.entries(LOSSES)) {
    it(`has a successor within the bound when its node ${what}`, () => {
      const world = watched(1, LEASE_MS_DEFAULT);
      const holder = findHolder(world);
      lose(world, holder);
      const hasMoved = () => copies(world).length === 1 && findHolder(world) !== holder;
      world.until("a successor", leaseWaitMs(LEASE_MS_DEFAULT) + 2500, hasMoved);
    });

    it(`would run twice without a lease when its node ${what}`, () => {
      const world = watched(1, undefined);
      lose(world, findHolder(world));
      expect(() => world.run(20_000)).to.throw("copies at");
    });
  }

  it("runs on when the leader is lost", () => {
    const world = watched(2, LEASE_MS_DEFAULT);
    const [before] = copies(world);
    world.leader()?.lose();
    world.run(2 * LEASE_MS_DEFAULT);
    expect(before?.state).to.equal("running");
  });

  it("runs on when the leader is frozen", () => {
    const world = watched(3, LEASE_MS_DEFAULT);
    const [before] = copies(world);
    world.leader()?.stop();
    world.run(2 * LEASE_MS_DEFAULT);
    expect(before?.state).to.equal("running");
  });

  it("keeps its node from being removed until the lease has run out", () => {
    const world = watched(4, LEASE_MS_DEFAULT);
    const holder = findHolder(world);
    const view = must(getView(world), "a view");
    const error = () =>
      validateNoSingletonLease(view, must(view.nodes.get(holder.config.nodeId), "node"));
    cutOff(world, [holder]);
    world.until("it may be removed", 30_000, () => error() === undefined);
    expect(holder.machine.running()).to.deep.equal([]);
  });

  it(`runs at most once through the faults and changes of ${SEEDS} seeds, and once after`, () => {
    for (let seed = 1; seed <= SEEDS; seed += 1) {
      const leaseMs = 2000 * (1 + (seed % 3));
      const world = watched(seed, leaseMs);
      for (let at = 3000; at < 30_000; at += 6000)
        world.clock.after(at, () => meddle(world, leaseMs));
      injectFaults(world, 30_000);
      world.run(10_000);
      meddle(world, leaseMs);
      world.run(1000);
      world.until(`it runs again, seed ${seed}`, 60_000, () => copies(world).length === 1);
    }
  });
});
