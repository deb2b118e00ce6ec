/** The Engine API's view of a manager: `ApiBackend` over `Manager` and the real network. */

import type { Duplex } from "node:stream";
import { nodeId, raftId } from "@skein/common/ids";
import type { Clock } from "@skein/common/io/clock";
import type { Network } from "@skein/common/io/network";
import type { Random } from "@skein/common/io/random";
import type { NodeConfig } from "@skein/common/model/node-config";
import { toDialledAddress } from "@skein/common/model/port-map";
import type { RelayServer } from "@skein/common/relay/relay-server";
import { fail, ok, type Result } from "@skein/common/result";
import { dialLinkStream } from "@skein/common/system/link/link-duplex";
import type { JsonLog } from "@skein/common/system/telemetry/json-log";
import type { MetricsRegistry } from "@skein/common/system/telemetry/metrics";
import { PEER_REACHABLE_MS } from "../../limits.ts";
import type { Manager } from "../../manager.ts";
import { checkPortIsFree } from "../../replication/shell/port-check.ts";
import type { RaftMemberInfo, ReplicationStatus } from "../../replication/status.ts";
import type { ApiBackend } from "./backend.ts";

export interface ApiBackendOptions {
  readonly config: NodeConfig;
  readonly manager: Manager;
  readonly network: Network;
  readonly relay: RelayServer;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: JsonLog;
  readonly metrics: MetricsRegistry;
}

export function createApiBackend(options: ApiBackendOptions): ApiBackend {
  const { config, manager, network, relay, clock, random, log, metrics } = options;
  return {
    config,
    view: manager.view,
    log,
    metrics,
    status: () => replicationStatus(config, manager),
    isLeader: () => manager.ready,
    leaderId: () => manager.leader?.nodeId,
    linearize: () => new Promise((resolve) => manager.linearize(resolve)),
    propose: (command, request) =>
      new Promise((resolve) => manager.propose(command, request, resolve)),
    dialLeader: () => dialLeader(manager, network),
    dialNode: (node) => dialNode(manager, network, node),
    dialCalls: (receiver) => {
      const { leader } = manager;
      if (leader === undefined) return undefined;
      const { address } = leader;
      const expect = nodeId(leader.nodeId);
      return network.dial({ address, path: "/calls", expect }, receiver);
    },
    dialLogs: (id, receiver) => {
      const node = manager.view.nodes.get(nodeId(id));
      if (node === undefined) return undefined;
      const address = node.description.controlAddress;
      return network.dial({ address, path: "/logs", expect: node.id }, receiver);
    },
    newId: () => random.id(),
    wall: () => clock.wall(),
    metricsText: () => {
      manager.report();
      relay.report();
      return metrics.text();
    },
    checkPort: (port, hostAddress) =>
      checkPortIsFree(config, manager.view.cluster?.publishAddresses, { port, hostAddress }),
    rehearse: (command) => manager.store.rehearse(command),
    findResult: (request) => manager.store.requests.find(request),
    snapshot: () => manager.store.snapshotSlices(),
    changes: () => manager.store.changes(),
    listJobProgress: manager.listJobProgress,
    storeNow: () => manager.storeNow(),
    watch: (onChange) => ({ cancel: manager.store.onChange(onChange) }),
  };
}

export function replicationStatus(config: NodeConfig, manager: Manager): ReplicationStatus {
  const { raft, leader, ready, applied } = manager.status();
  const members = listMembers(config, manager);
  const reachable = new Map(members.map((member) => [member.nodeId, countsForQuorum(member)]));
  const voters = members.filter((member) => member.voter);
  const contact = voters.filter(countsForQuorum).length;
  const name =
    leader === undefined ? undefined : manager.view.nodes.get(nodeId(leader.nodeId))?.description;
  const base = {
    role: raft.role,
    term: raft.term,
    ready,
    reachable,
    members,
    logs: manager.listLogs(),
    rivals: manager.rivals,
    writeFaults: manager.getWriteFaults(),
    quorum: { voters: voters.length, contact },
    commit: raft.commit,
    applied,
  };
  if (leader === undefined) return base;
  const named = name === undefined ? leader : { ...leader, name: name.hostname };
  return { ...base, leader: named };
}

function countsForQuorum({ answers, diskFull }: RaftMemberInfo): boolean {
  return answers && diskFull !== true;
}

/** The leader knows which members respond. A follower can only go by its links to them. */
function listMembers(config: NodeConfig, manager: Manager): readonly RaftMemberInfo[] {
  const { raft, linked, full, awayMs } = manager.status();
  const { addresses, voters } = raft.configuration;
  return Object.entries(addresses).map(([key, member]) => {
    const id = raftId(key);
    const peer = raft.leading?.peers.find((row) => row.id === key);
    const inContact = peer?.contactAgeMs !== undefined && peer.contactAgeMs < PEER_REACHABLE_MS;
    const isOwn = member.nodeId === config.nodeId;
    const answers = isOwn || (raft.leading === undefined ? linked.includes(id) : inContact);
    const address = toDialledAddress(config, member.address);
    const movedTo = manager.addressOf(id) ?? member.address;
    const base = {
      raftId: key,
      nodeId: member.nodeId,
      address,
      ...(movedTo !== member.address && { movedTo }),
      voter: voters.includes(id),
      answers,
    };
    if (answers && full.includes(id)) return { ...base, diskFull: true };
    const silentMs = awayMs.get(id) ?? peer?.contactAgeMs;
    return answers || silentMs === undefined ? base : { ...base, silentMs };
  });
}

/** Resolves once the stream is open, so that a dead leader is detected before a request is sent. */
function dialLeader(manager: Manager, network: Network): Promise<Duplex | undefined> {
  const { leader } = manager;
  if (leader === undefined) return Promise.resolve(undefined);
  return new Promise((resolve) => {
    const target = {
      address: leader.address,
      path: "/api",
      expect: nodeId(leader.nodeId),
    } as const;
    const stream = dialLinkStream(network, target, () => {
      stream.removeListener("error", failed);
      resolve(stream);
    });
    const failed = (): void => resolve(undefined);
    stream.once("error", failed);
  });
}

/** Resolves once the stream is open, so that the client can be told why a node is unreachable. */
function dialNode(manager: Manager, network: Network, id: string): Promise<Result<Duplex, string>> {
  const node = manager.view.nodes.get(nodeId(id));
  if (node === undefined) return Promise.resolve(fail(`unknown node ${id}`));
  const address = node.description.controlAddress;
  return new Promise((resolve) => {
    const stream = dialLinkStream(network, { address, path: "/node", expect: node.id }, () => {
      stream.removeListener("error", failed);
      resolve(ok(stream));
    });
    const failed = (error: Error): void => resolve(fail(error.message));
    stream.once("error", failed);
  });
}
