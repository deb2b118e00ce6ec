/**
 * Tests a manager whose state no longer matches its log. Only a bug or faulty memory causes that,
 * so the tests change one row without going through the log.
 */
import { configId } from "@skein/common/ids";
import { concatBytes, type SnapshotRows, snapshotSlices } from "@skein/manager/store/snapshot";
import { toFinishedWork } from "@skein/manager/store/sort-in-steps";
import type { Store } from "@skein/manager/store/store";
import { expect } from "chai";
import { World } from "./world/world.ts";

describe("a manager whose state has diverged", () => {
  function createWorld(managers: number): World {
    const world = new World({ seed: 5, managers, workers: 0 });
    world.start();
    world.until("a leader", 10_000, () => world.leader() !== undefined);
    for (let at = 0; at < 4; at += 1) write(world, `before-${at}`);
    world.run(1000);
    return world;
  }

  function write(world: World, name: string): void {
    const spec = { name, labels: {}, data: Uint8Array.of(1) };
    world.write({ kind: "create-config", configId: configId(name), spec });
  }

  function leadAstray(store: Store): void {
    const { view } = store;
    const changed = view.configs
      .list()
      .map((config, at) =>
        at > 0 ? config : { ...config, spec: { ...config.spec, labels: { changed: "yes" } } },
      );
    // The view's public type hides some of the fields that a snapshot needs.
    const rows = view as unknown as SnapshotRows;
    const { index, time, addressCursor, cluster } = rows;
    const { nodes, services, slots, tasks, networks, stacks, secrets, bundles, images } = rows;
    const astray = {
      index,
      time,
      addressCursor,
      cluster,
      nodes,
      services,
      slots,
      tasks,
      networks,
      stacks,
      secrets,
      bundles,
      images,
      volumes: rows.volumes,
      volumeSets: rows.volumeSets,
      configs: { listInSteps: () => toFinishedWork(changed) },
    };
    const restored = store.restore(view.index, concatBytes(snapshotSlices(astray, [])));
    expect(restored.ok).to.equal(true);
  }

  for (const role of ["leader", "follower"] as const) {
    it(`stops, and names the index: the ${role} of three`, () => {
      const world = createWorld(3);
      const leader = world.leader();
      const victim = role === "leader" ? leader : world.managers.find((node) => node !== leader);
      if (victim?.manager === undefined) throw new Error("no victim");
      leadAstray(victim.manager.store);
      expect(() => {
        for (let at = 0; at < 20; at += 1) write(world, `after-${at}`);
      }).to.throw(
        new RegExp(`^${victim.name}: the state at log index \\d+ differs from that of a majority`),
      );
    });
  }

  it("keeps running with two managers, because no majority can say which is wrong", () => {
    const world = createWorld(2);
    const victim = world.managers[0]?.manager;
    if (victim === undefined) throw new Error("no victim");
    leadAstray(victim.store);
    for (let at = 0; at < 20; at += 1) write(world, `after-${at}`);
    expect(
      world.trace.filter((line) => line.includes("state digests of managers differ")),
    ).to.have.length.above(1);
  });
});
