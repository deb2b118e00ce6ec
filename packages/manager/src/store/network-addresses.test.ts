import { networkId, serviceId } from "@skein/common/ids";
import { deriveIpv6Address } from "@skein/common/ipv6";
import { FEATURES } from "@skein/common/model/features";
import type { NetworkSpec } from "@skein/common/model/network";
import { expect } from "chai";
import fc from "fast-check";
import { getRollout } from "../leader/orchestrator/rollout.ts";
import { SmallCluster, serviceSpec } from "../leader/orchestrator/small-cluster.testing.ts";
import { findNetworkViolations } from "./network-audit.ts";

/** It has 13 addresses. */
const SMALL = { subnet: "10.64.128.0/28" };
const ROOMY = { subnet: "10.64.128.0/27" };
const IPV6 = { ipv6: true, subnet6: "fd00:1::/64" } as const;

function start(version?: number, pool?: string): SmallCluster {
  const cluster = new SmallCluster(5, version, pool);
  cluster.join("w1");
  cluster.join("w2");
  return cluster;
}

/** Creates a network and its services, which are named after it. Returns the first refusal. */
function deploy(cluster: SmallCluster, name: string, ipam: Partial<NetworkSpec>, sizes = [4]) {
  const id = networkId(name);
  const flags = { internal: false, attachable: false, encrypted: false };
  const spec = { name, labels: {}, options: {}, ...flags, ...ipam };
  const created = cluster.try({ kind: "create-network", networkId: id, spec });
  if (!created.ok) return created.error.message;

  const task = { networks: [{ networkId: id, aliases: [] }] };
  const results = sizes.map((replicas, at) =>
    cluster.try({
      kind: "create-service",
      serviceId: serviceId(`${name}${at}`),
      spec: serviceSpec(`${name}${at}`, { replicas, task }),
    }),
  );
  return results.flatMap((result) => (result.ok ? [] : result.error.message))[0];
}

function remove(cluster: SmallCluster, name: string): void {
  for (const { id, spec } of cluster.view.services.list()) {
    if (spec.task.networks?.[0]?.networkId !== name) continue;
    cluster.try({ kind: "remove-service", serviceId: id });
  }
  cluster.try({ kind: "remove-network", networkId: networkId(name) });
}

/** Every held address, in both families, with its holder. */
function listHeld({ view }: SmallCluster): ReadonlyMap<string, string> {
  const held = new Map<string, string>();
  for (const network of view.networks.list()) {
    for (const [address, holder] of view.networkAddresses(network.id)) {
      held.set(address, holder).set(deriveIpv6Address(network, address) ?? address, holder);
    }
  }
  return held;
}

function countRunning(cluster: SmallCluster, name: string): number {
  return cluster.tasks(name).filter(({ status }) => status.state === "running").length;
}

describe("a network that overlaps a removed one (N5)", () => {
  const cases: Record<string, readonly [Partial<NetworkSpec>, Partial<NetworkSpec>]> = {
    "the same subnet": [ROOMY, ROOMY],
    "the same subnets in both families": [
      { ...ROOMY, ...IPV6 },
      { ...ROOMY, ...IPV6 },
    ],
    "only the same IPv6 subnet": [IPV6, IPV6],
    "a larger subnet": [SMALL, ROOMY],
    "a smaller subnet": [ROOMY, SMALL],
  };
  for (const [name, [before, after]] of Object.entries(cases)) {
    it(`runs at once with ${name}, on other addresses, while a node is down`, () => {
      const cluster = start();
      deploy(cluster, "old", before);
      cluster.converge();
      const old = listHeld(cluster);
      cluster.down("w2");
      remove(cluster, "old");
      cluster.converge();
      expect(cluster.tasks("old0")).to.have.length(2);

      expect(deploy(cluster, "new", after)).to.equal(undefined);
      cluster.converge();
      expect(countRunning(cluster, "new0")).to.equal(4);
      for (const [address, holder] of listHeld(cluster)) {
        expect(old.get(address) ?? holder, address).to.equal(holder);
      }
      expect(findNetworkViolations(cluster.view)).to.deep.equal([]);
    });
  }

  it("waits for stopping tasks only if its size differs, and names their node", () => {
    const cluster = start();
    deploy(cluster, "old", { ...SMALL, ...IPV6 }, [1]);
    cluster.converge();
    remove(cluster, "old");
    const wait = /old0\.1 is still stopping on node w\d: try again in 10 s$/;
    expect(deploy(cluster, "new", ROOMY)).to.match(wait);
    expect(deploy(cluster, "new", { ...IPV6, subnet6: "fd00:1::/60" })).to.match(wait);
    const respelled = { ...SMALL, ...IPV6, subnet6: "FD00:0001::/64" };
    expect(deploy(cluster, "new", respelled)).to.equal(undefined);
  });

  it("is accepted if the old tasks fill it, and gets its tasks after the cooldown", () => {
    const cluster = start();
    deploy(cluster, "old", SMALL, [4, 3, 3]);
    cluster.converge();
    remove(cluster, "old");
    expect(deploy(cluster, "new", SMALL, [4, 3, 3])).to.equal(undefined);
    cluster.settle();
    cluster.advance(10_000);
    cluster.converge();

    cluster.advance(59_000);
    cluster.converge();
    const rollout = getRollout(cluster.view, cluster.service("new0"), cluster.now);
    expect(rollout).to.include({ state: "progressing", cause: "no-address", ready: 0 });
    cluster.advance(1000);
    cluster.converge();
    const running = ["new0", "new1", "new2"].map((name) => countRunning(cluster, name));
    expect(running).to.deep.equal([4, 3, 3]);
    expect(cluster.view.networks.size).to.equal(1);
  });

  it("names the down node that holds the addresses, and gets them once that is removed", () => {
    const cluster = start();
    cluster.setNode("w1", { availability: "pause" });
    deploy(cluster, "old", SMALL, [12]);
    cluster.converge();
    cluster.down("w2");
    cluster.setNode("w1", { availability: "active" });
    remove(cluster, "old");
    expect(deploy(cluster, "new", SMALL, [2, 1])).to.equal(
      "no address free in network new (10.64.128.0/28): 13 in use; " +
        "node w2 is down, and keeps its addresses for up to 24 hours; " +
        "start w2, or remove it permanently: skein node rm --force w2",
    );

    cluster.apply({ kind: "remove-node", nodeId: cluster.node("w2").id, force: true });
    cluster.converge();
    cluster.advance(60_000);
    cluster.converge();
    expect(countRunning(cluster, "new0")).to.equal(2);
  });

  it("is chosen for a network without a subnet only if the pool has no other room", () => {
    const cluster = start(undefined, "10.64.0.0/20");
    const subnets = ["a", "b", "c", "d", "e"].map((name) => {
      expect(deploy(cluster, name, {})).to.equal(undefined);
      remove(cluster, name);
      return cluster.view.networks.get(networkId(name))?.subnet.split(".")[2];
    });
    expect(subnets).to.deep.equal(["8", "10", "12", "14", "8"]);
  });

  it("is refused until all managers can apply it", () => {
    const cluster = start(FEATURES.inheritedSubnets - 1);
    deploy(cluster, "old", SMALL);
    remove(cluster, "old");
    expect(deploy(cluster, "new", SMALL)).to.match(/addresses still rest$/);
  });

  it("gives no address twice, and none to a task before it has cooled down", () => {
    const ipam = fc.record({
      subnet: fc.constantFrom("10.64.128.0/28", "10.64.128.8/29", "10.64.129.0/29"),
      ipv6: fc.constant(true as const),
      subnet6: fc.constantFrom("fd00:1::/64", "fd00:1::/96", "fd00:2::/64"),
    });
    const step = fc.record({
      ipam,
      sizes: fc.array(fc.nat(4), { minLength: 1, maxLength: 2 }),
      waitMs: fc.constantFrom(0, 0, 20_000, 60_000),
      isNodeDown: fc.boolean(),
      stopsOld: fc.boolean(),
    });
    const property = fc.property(fc.array(step, { minLength: 2, maxLength: 6 }), (steps) => {
      const cluster = start();
      const check = watchAddresses(cluster);
      steps.forEach(({ ipam, sizes, waitMs, isNodeDown, stopsOld }, at) => {
        const actions = [
          () => (isNodeDown ? cluster.down("w2") : cluster.join("w2", { session: `s${at}` })),
          () => remove(cluster, `n${at - 1}-`),
          () => stopsOld && cluster.converge(),
          () => cluster.advance(waitMs),
          () => deploy(cluster, `n${at}-`, ipam, sizes),
          () => cluster.converge(),
          () => cluster.changeLeader(),
        ];
        for (const act of actions) {
          act();
          check();
        }
      });
    });
    fc.assert(property, { numRuns: 40 });
  });
});

/** Returns a check of N1 and N2 that remembers when each address was released. */
function watchAddresses(cluster: SmallCluster): () => void {
  const releasedAt = new Map<string, number>();
  let before = listHeld(cluster);
  return () => {
    expect(findNetworkViolations(cluster.view)).to.deep.equal([]);
    const held = listHeld(cluster);
    for (const [address, holder] of before) {
      if (held.get(address) !== holder) releasedAt.set(address, cluster.now);
    }
    for (const [address, holder] of held) {
      const isVip = cluster.view.services.get(serviceId(holder)) !== undefined;
      if (isVip || before.get(address) === holder) continue;
      expect(cluster.now - (releasedAt.get(address) ?? -Infinity), address).to.be.at.least(60_000);
    }
    before = held;
  };
}
