import { nodeId } from "@skein/common/ids";
import { noMetrics } from "@skein/common/io/metrics";
import { systemRandom } from "@skein/common/system/system-random";
import { instant } from "@skein/common/time";
import { expect } from "chai";
import { readGossipedBootId } from "./boot-key.ts";
import { GossipHost, type GossipHostDeps } from "./gossip-host.ts";

const never = () => ({ cancel: () => undefined });

/** Timers never fire and dials never complete, so the disk is not used either. */
const DEPS = {
  config: { nodeId: nodeId("here"), name: "here", role: "worker", local: false },
  clock: { now: () => instant(0), wall: () => 1, after: never },
  random: systemRandom(),
  network: { dial: never },
  log: { write: () => undefined },
  metrics: noMetrics,
} as unknown as GossipHostDeps;

describe("gossip host", () => {
  it("reports the host of a relayed member without its port and its relay", () => {
    let reported: readonly string[] = [];
    const host = new GossipHost(DEPS, {
      declaredDead: () => undefined,
      routes: () => undefined,
      hosts: (hosts) => {
        reported = hosts;
      },
      isConnected: () => false,
    });
    const put = [
      { name: "here", address: "10.0.0.4:7946" },
      { name: "away", address: "10.0.0.5:7946 via 10.0.0.1:2377" },
    ].map((member) => ({ ...member, nodeId: nodeId(member.name), role: "worker" as const }));
    const update = { complete: true, base: 0, version: 1, remove: [], index: 1 } as const;
    host.applyLeaderTable({ kind: "members", ...update, put });
    expect(reported).to.have.members(["10.0.0.4", "10.0.0.5"]);
  });

  it("publishes the boot ID when it starts", () => {
    const ignore = () => undefined;
    const deps = { ...DEPS, bootId: "boot-1", disk: { open: ignore } } as unknown as GossipHostDeps;
    const listener = { declaredDead: ignore, routes: ignore, hosts: ignore };
    const host = new GossipHost(deps, { ...listener, isConnected: () => false });
    host.start();
    expect(readGossipedBootId(host.gossip, nodeId("here"))).to.equal("boot-1");
  });
});
