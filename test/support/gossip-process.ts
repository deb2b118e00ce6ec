/** Runs real gossip members over mutual TLS. gossip-members.ts starts and controls it by IPC. */
import { mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { clusterId, nodeId } from "@skein/common/ids";
import type { LogLevel } from "@skein/common/io/log";
import { noMetrics } from "@skein/common/io/metrics";
import type { NodeConfig } from "@skein/common/model/node-config";
import { createFileDisk } from "@skein/common/system/fs/file-disk";
import { createTlsNetwork } from "@skein/common/system/link/tls-network";
import { systemClock } from "@skein/common/system/system-clock";
import { systemRandom } from "@skein/common/system/system-random";
import type { NodeIdentity } from "@skein/common/system/tls/identity";
import { GossipHost } from "@skein/worker/discovery/gossip-host";

export interface MemberSpec {
  readonly id: string;
  readonly address: string;
  readonly identity: NodeIdentity;
}

export type ToGossipProcess =
  | {
      readonly kind: "start";
      readonly members: readonly MemberSpec[];
    }
  /** Delivers the member list, as the store would. */
  | {
      readonly kind: "admit";
      readonly roster: readonly { readonly id: string; readonly address: string }[];
    }
  /** Blocks the event loop for this long. */
  | { readonly kind: "block"; readonly milliseconds: number }
  | { readonly kind: "look" };

export type FromGossipProcess =
  | { readonly kind: "listening" }
  | { readonly kind: "dead"; readonly by: string; readonly subject: string; readonly at: number }
  | {
      readonly kind: "seen";
      /** How many members have all their links up and see every member as alive. */
      readonly whole: number;
    };

const hosts: GossipHost[] = [];
let expected = 0;
let listening = 0;
/** Created inside the parent process's directory, which the parent removes. */
const directory = mkdtempSync(join(process.argv[2] ?? tmpdir(), "process-"));
process.on("disconnect", () => process.exit(0));

process.on("message", (message: ToGossipProcess) => {
  if (message.kind === "start") {
    for (const member of message.members) start(member, message.members.length);
  } else if (message.kind === "admit") {
    admit(message.roster);
  } else if (message.kind === "block") {
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, message.milliseconds);
  } else {
    sample();
  }
});

function start({ id, address, identity }: MemberSpec, count: number): void {
  const [host = "", port = "0"] = address.split(":");
  const log = {
    write: (_level: LogLevel, text: string, fields?: Readonly<Record<string, unknown>>): void => {
      if (text !== "member is dead") return;
      emit({ kind: "dead", by: id, subject: String(fields?.["nodeId"]), at: Date.now() });
    },
  };
  const clock = systemClock();
  const network = createTlsNetwork({ identity, clock, log, metrics: noMetrics, host });
  const config: NodeConfig = {
    schema: 1,
    clusterId: clusterId("c"),
    clusterName: "gossip",
    nodeId: nodeId(id),
    name: id,
    role: "worker",
    availability: "active",
    address: host,
    managerPort: 0,
    controlPort: Number(port),
    dataPort: 0,
    apiSocket: "",
    plane: "loopback",
    taskPool: "",
    managers: [],
    local: true,
  };
  const disk = createFileDisk(directory);
  const ports = { config, clock, random: systemRandom(), network, disk, log, metrics: noMetrics };
  const gossip = new GossipHost(ports, {
    declaredDead: () => undefined,
    routes: () => undefined,
    hosts: () => undefined,
    isConnected: () => false,
  });
  hosts.push(gossip);
  network.listen(address, { "/gossip": gossip.accept }, (error) => {
    if (error !== undefined) throw new Error(error);
    gossip.start();
    listening += 1;
    if (listening === count) emit({ kind: "listening" });
  });
}

function admit(roster: readonly { readonly id: string; readonly address: string }[]): void {
  expected = roster.length;
  const put = roster.map((one) => ({
    nodeId: nodeId(one.id),
    name: one.id,
    role: "worker" as const,
    address: one.address,
  }));
  const increment = { complete: true, base: 0, version: 1, remove: [] } as const;
  for (const host of hosts) host.applyLeaderTable({ kind: "members", ...increment, put, index: 1 });
}

function sample(): void {
  const whole = hosts.filter(({ gossip }) => {
    const { members, links } = gossip.inspect();
    const linked = [...links.wanted()].every((peer) => links.to(peer) !== undefined);
    return (
      members.size() === expected &&
      linked &&
      members.list().every(({ state, epoch }) => state === "alive" && epoch > 0)
    );
  }).length;
  emit({ kind: "seen", whole });
}

function emit(message: FromGossipProcess): void {
  process.send?.(message);
}
