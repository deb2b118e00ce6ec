/**
 * A manager whose disk is full or stuck does not block the cluster (test/scenarios/README.md, R67).
 */
import { configId } from "@skein/common/ids";
import type { Result } from "@skein/common/result";
import type { ReplicationError } from "@skein/manager/replication/errors";
import { expect } from "chai";
import type { SimNode } from "./world/sim-node.ts";
import { World } from "./world/world.ts";

describe("a manager with a disk that", () => {
  function createWorld(managers: number, seed: number): World {
    const world = new World({ seed, managers, workers: 0 });
    world.start();
    world.until("a leader", 10_000, () => world.leader() !== undefined);
    world.write(create("before"));
    return world;
  }

  function findLeader(world: World): SimNode {
    const leader = world.leader();
    if (leader === undefined) throw new Error("no leader");
    return leader;
  }

  function create(name: string) {
    const data = new Uint8Array(500);
    return {
      kind: "create-config",
      configId: configId(name),
      spec: { name, labels: {}, data },
    } as const;
  }

  /** Tries one write. Returns "accepted" or the error code. */
  function attempt(world: World, name: string): string {
    let response: Result<unknown, ReplicationError> | undefined;
    world.propose(create(name), (result) => (response = result));
    world.until(`answered ${name}`, 6000, () => response !== undefined);
    return response?.ok === true ? "accepted" : (response?.error.code ?? "");
  }

  it("is full rejects writes, loses nothing, and resumes when space is freed", () => {
    const world = createWorld(1, 21);
    const { store } = findLeader(world).manager ?? {};
    findLeader(world).fillDisk(true);
    const responses = Array.from({ length: 200 }, (_, at) => attempt(world, `during-${at}`));
    expect(responses.at(-1)).to.equal("disk-full");
    const refused = responses.flatMap((response, at) => (response === "disk-full" ? [at] : []));
    // Writes are accepted while there is room. Only the write that fills the disk may be unknown.
    expect(responses.filter((response) => response === "outcome-unknown")).to.have.length.below(2);
    world.run(5000);
    for (const at of refused) {
      expect(store?.view.configByName(`during-${at}`), `refused ${at}`).to.equal(undefined);
    }
    findLeader(world).fillDisk(false);
    world.run(3000);
    expect(attempt(world, "after")).to.equal("accepted");
    const unknown = responses.indexOf("outcome-unknown");
    if (unknown >= 0) {
      expect(store?.view.configByName(`during-${unknown}`)).to.not.equal(undefined);
    }
  });

  it("is full transfers leadership, and catches up when space is freed (R67)", () => {
    for (const seed of [31]) {
      const world = createWorld(3, seed);
      const victim = findLeader(world);
      victim.fillDisk(true);
      let at = 0;
      world.until("another leader", 30_000, () => {
        at += 1;
        world.propose(create(`fill-${at}`), () => undefined);
        world.run(20);
        const leader = world.leader();
        return leader !== undefined && leader !== victim;
      });
      for (let more = 0; more < 20; more += 1) world.write(create(`more-${more}`), 2000);
      victim.fillDisk(false);
      world.until("all are level", 20_000, () => {
        const applied = world.managers.map((node) => node.manager?.status().applied);
        return new Set(applied).size === 1;
      });
      const digests = world.managers.map((node) => node.manager?.store.digest());
      expect(new Set(digests).size, `seed ${seed}`).to.equal(1);
    }
  });

  it("stalls for a long time transfers leadership", () => {
    const world = createWorld(3, 41);
    const victim = findLeader(world);
    victim.slowDisk(100_000);
    world.propose(create("stuck"), () => undefined);
    world.until("another leader", 10_000, () => {
      const leader = world.leader();
      return leader !== undefined && leader !== victim;
    });
    world.write(create("after"), 2000);
  });
});
