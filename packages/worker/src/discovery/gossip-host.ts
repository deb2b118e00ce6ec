/**
 * Runs this node's gossip state machine, with its links and its file on disk. Merges what gossip
 * knows and what the leader sends into one serving table.
 */

import type {
  GossipMember,
  GossipResponse,
  GossipTrafficStats,
} from "@skein/common/api/gossip-response";
import { unreachable } from "@skein/common/assert";
import { StateMachineDriver } from "@skein/common/host/driver";
import { type NodeId, nodeId } from "@skein/common/ids";
import type { Clock } from "@skein/common/io/clock";
import type { Disk } from "@skein/common/io/disk";
import type { Log } from "@skein/common/io/log";
import type { Metrics } from "@skein/common/io/metrics";
import type { LinkAcceptor, Network } from "@skein/common/io/network";
import type { Random } from "@skein/common/io/random";
import type { NodeConfig } from "@skein/common/model/node-config";
import type { Recorder } from "@skein/common/recording/recorder";
import { parseNodeHost } from "@skein/common/relay/node-address";
import type { Instant } from "@skein/common/time";
import type { SignedTable } from "@skein/common/wire/gossip-messages";
import type { Gossip } from "@skein/gossip/gossip";
import { createRecordedGossip } from "@skein/gossip/gossip-recording";
import { decodeMemberInfo } from "@skein/gossip/member-info";
import type { GossipMemberEntry } from "@skein/gossip/members";
import {
  type FailureEvidence,
  type GossipEffect,
  type GossipInput,
  MEMBERS_NAMESPACE,
  type MemberInfo,
  ROUTES_NAMESPACE,
  STORE_NAMESPACES,
} from "@skein/gossip/protocol";
import type { GossipState } from "@skein/gossip/state";
import { encodeTableEntries, type StoreTableMessage } from "@skein/gossip/table-entries";
import type {
  FramedReport,
  MessageFromDataPlane,
  MessageToDataPlane,
  ServedTable,
} from "../dataplane/protocol.ts";
import { GOSSIP_BOOT_KEY } from "./boot-key.ts";
import { EndpointPublisher, type EndpointWrite, toFramedWrite } from "./endpoints.ts";
import { type GossipCache, GossipCacheFile } from "./gossip-cache.ts";
import { GossipLinks } from "./gossip-links.ts";
import { listPathPeers, PATHS_KEY, type PathEndpoints, type PathPeer } from "./path-peers.ts";
import { ServingTable } from "./serving-table.ts";
import { TableRebuildThrottle } from "./table-throttle.ts";
import { SignedTableVerifier } from "./table-verifier.ts";
import { type FlowPlane, TaskEndWatcher } from "./task-end-watcher.ts";

export interface GossipHostDeps {
  readonly config: NodeConfig;
  /** Absent on a system that has none. */
  readonly bootId?: string | undefined;
  readonly clock: Clock;
  readonly random: Random;
  readonly network: Network;
  readonly disk: Disk;
  readonly log: Log;
  readonly metrics: Metrics;
  /** Absent if nothing is recorded. */
  readonly recording?: { readonly recorder: Recorder } | undefined;
  /** Absent in the simulator, which has no packets. */
  readonly flows?: FlowPlane;
  /** Checks a manager's signature. Absent in the simulator, which has no keys. */
  readonly isSigned?: (table: SignedTable) => boolean;
  /** Receives the members table, by node id, whenever it changes or is read from disk. */
  readonly membersListed?: (members: ReadonlyMap<string, MemberInfo>, isCached: boolean) => void;
  readonly gossipChanged?: () => void;
}

export interface GossipCallbacks {
  /** This node has declared another member dead. */
  declaredDead(nodeId: NodeId, evidence: FailureEvidence): void;
  /** The table to serve from now on. */
  routes(table: ServedTable): void;
  /** The host addresses of the cluster's nodes. */
  hosts(hosts: readonly string[]): void;
  /** True while the agent has a live session with the leader. */
  isConnected(): boolean;
}

export class GossipHost {
  readonly #deps: GossipHostDeps;
  readonly #listener: GossipCallbacks;
  readonly #links: GossipLinks;
  readonly #guard: SignedTableVerifier;
  readonly #cache: GossipCacheFile;
  /** The index of the members table that was read from disk, until the leader confirms it. */
  #cachedMembersIndex: number | undefined;
  readonly #table: ServingTable;
  readonly #throttle: TableRebuildThrottle;
  readonly #endpoints = new EndpointPublisher();
  readonly #ends: TaskEndWatcher | undefined;
  readonly gossip: Gossip;
  /** The newest members table, by node id. */
  members: ReadonlyMap<string, MemberInfo> = new Map();
  readonly #driver: StateMachineDriver<GossipInput, GossipEffect>;
  readonly #startedAt: Instant;
  #leaderIndex = 0;

  constructor(deps: GossipHostDeps, listener: GossipCallbacks) {
    this.#deps = deps;
    this.#listener = listener;
    const { config, clock, random } = deps;
    this.#table = new ServingTable(config.nodeId);
    this.#throttle = new TableRebuildThrottle(clock, () => this.#serve());
    this.#links = new GossipLinks(deps, (input) =>
      deps.isSigned === undefined ? this.#driver.submit(input) : this.#guard.incoming(input),
    );
    this.#cache = new GossipCacheFile(deps, () => this.#snapshot());
    this.#ends = deps.flows && new TaskEndWatcher(clock, deps.flows, (write) => this.#write(write));
    const self = config.nodeId;
    const epoch = Math.max(1, clock.wall());
    const now = clock.now();
    this.#startedAt = now;
    const options = { self, epoch, now, random, sharesClock: config.local };
    const { gossip, machine } = createRecordedGossip(options, deps.recording?.recorder);
    this.gossip = gossip;
    const host = {
      timing: () => "now" as const,
      perform: (effect: GossipEffect) => this.#perform(effect),
    };
    this.#driver = new StateMachineDriver(machine, host, clock);
    this.#guard = new SignedTableVerifier({
      spaces: this.gossip.inspect().spaces,
      isSigned: (table) => deps.isSigned?.(table) === true,
      submit: (input) => this.#driver.submit(input),
      send: (link, message) => this.#links.send(link, message),
      rejected: () => deps.metrics.count("skein_gossip_unsigned_total"),
    });
  }

  get accept(): LinkAcceptor {
    return this.#links.accept;
  }

  /** Loads the tables that the previous process saved, and begins to dial. */
  start(): void {
    const { config, bootId } = this.#deps;
    if (bootId !== undefined) this.#write({ key: GOSSIP_BOOT_KEY, value: bootId });
    this.#write({ key: "node", value: JSON.stringify([config.name, config.role]) });
    this.#cache.read((cache) => {
      for (const { owner, index, values, signed } of cache?.owners ?? []) {
        // The leader may have sent a newer table while the file was being read.
        if (index <= this.gossip.inspect().spaces.version(nodeId(owner))[2]) continue;
        if (owner === MEMBERS_NAMESPACE) this.#cachedMembersIndex = index;
        this.#guard.setSignature(nodeId(owner), index, signed);
        const put = values.map(([key, value]) => ({ key, value }));
        const input = { kind: "store", complete: true, put, remove: [] } as const;
        this.#driver.submit({ ...input, owner: nodeId(owner), index });
      }
    });
  }

  /** Passes a members or routes update from the leader to gossip. */
  applyLeaderTable(message: StoreTableMessage): void {
    if (message.kind === "routes") this.#leaderIndex = message.index;
    this.applyManagerTable(message);
  }

  /** The same for a table from any manager. Gossip ignores it unless it is newer than its own. */
  applyManagerTable(message: StoreTableMessage): void {
    const { complete, index, remove, signed } = message;
    const { owner, put } = encodeTableEntries(message);
    this.#guard.setSignature(owner, index, signed);
    // The same table may come again, now with a signature.
    if (complete && signed !== undefined) this.#cache.changed();
    this.#driver.submit({ kind: "store", owner, index, complete, put, remove });
    if (owner !== MEMBERS_NAMESPACE || index !== this.#cachedMembersIndex) return;
    // Gossip ignores a table that it has, but the leader has just confirmed the cached one.
    this.#cachedMembersIndex = undefined;
    this.#membersChanged();
  }

  /** The newest routes that gossip has. `isFromLeader`: this process got them in a session. */
  newestRoutes() {
    const [, , index] = this.gossip.inspect().spaces.version(ROUTES_NAMESPACE);
    const routes = this.#table.decodeRoutes(this.gossip);
    return { index, routes, isFromLeader: index <= this.#leaderIndex };
  }

  /** Sees a message from the agent to the data plane. Returns true if it must not be forwarded. */
  onAgentMessage(message: MessageToDataPlane): boolean {
    for (const write of this.#endpoints.onAgentMessage(message)) this.#write(write);
    if (message.kind !== "routes") return false;
    this.#table.setLeaderRoutes(message.routes, this.#leaderIndex);
    this.#throttle.changed();
    return true;
  }

  onDataPlaneReport(message: MessageFromDataPlane): void {
    for (const write of this.#endpoints.onDataPlaneReport(message)) this.#write(write);
    if (message.kind !== "unreachable") return;
    if (this.#table.setUnreachable(message.nodes)) this.#throttle.changed();
  }

  onFramed(report: FramedReport): void {
    this.#write(toFramedWrite(report));
  }

  publishPaths(endpoints: PathEndpoints): void {
    this.#write({ key: PATHS_KEY, value: JSON.stringify(endpoints) });
  }

  listPathPeers(): readonly PathPeer[] {
    return listPathPeers(this.gossip);
  }

  /** Announces a planned shutdown, so the other members need not detect it. */
  leave(): void {
    this.#driver.submit({ kind: "leave" });
  }

  status(): object {
    const { traffic: messages, bytesSent: sent, bytesReceived: received } = this.#links;
    const now = this.#deps.clock.now();
    const traffic = { messages, bytes: { sent, received }, sinceMs: now - this.#startedAt };
    return buildGossipStatus(this.gossip, now, traffic, (link) => this.#links.getRelay(link));
  }

  report(): void {
    const { metrics } = this.#deps;
    const { members, detector, verdicts, links } = this.gossip.inspect();
    const states = { alive: 0, suspect: 0, dead: 0 };
    for (const { state } of members.list()) states[state] += 1;
    for (const [state, count] of Object.entries(states)) {
      metrics.gauge("skein_gossip_members", count, { state });
    }
    metrics.gauge("skein_gossip_health", detector.health());
    metrics.gauge("skein_gossip_isolated", verdicts.isIsolated() ? 1 : 0);
    metrics.gauge("skein_gossip_links", links.openCount());
  }

  close(): void {
    this.#driver.close();
    this.#cache.close();
    this.#throttle.close();
    this.#ends?.close();
    this.#links.closeAll("the worker is shutting down");
  }

  #perform(effect: GossipEffect): void {
    switch (effect.kind) {
      case "dial":
        return this.#links.dial(effect.link, effect.nodeId, effect.address);
      case "send":
        return this.#links.send(effect.link, this.#guard.outgoing(effect.message));
      case "close":
        this.#guard.forget(effect.link);
        return this.#links.close(effect.link, effect.reason);
      case "changed":
        if (effect.owners.some((owner) => STORE_NAMESPACES.includes(owner))) this.#cache.changed();
        if (effect.owners.includes(MEMBERS_NAMESPACE)) this.#membersChanged();
        this.#ends?.changed(effect.owners);
        this.#deps.gossipChanged?.();
        return this.#throttle.changed();
      case "verdict":
        return this.#listener.declaredDead(effect.nodeId, effect.evidence);
      case "note":
        return this.#deps.log.write(effect.level, effect.message, effect.fields);
      case "count":
        return this.#deps.metrics.count(effect.name);
      default:
        return unreachable(effect);
    }
  }

  #serve(): void {
    const isConnected = this.#listener.isConnected();
    const table = this.#table.next(this.gossip, isConnected);
    if (table !== undefined) {
      this.#throttle.rows = table.routes.reduce(
        (sum, { backends }) => sum + 1 + backends.length,
        0,
      );
      this.#listener.routes(table);
    }
    this.#ends?.update(this.gossip, this.#table.newest(this.gossip, isConnected));
    const listed = this.#table.listedTasks(this.gossip, isConnected, this.#deps.config.nodeId);
    if (listed === undefined) return;
    for (const write of this.#endpoints.setListedTasks(listed)) this.#write(write);
  }

  #membersChanged(): void {
    const members = new Map<string, MemberInfo>();
    for (const [id, value] of this.gossip.values(MEMBERS_NAMESPACE)) {
      const info = decodeMemberInfo(value);
      if (info !== undefined) members.set(id, info);
    }
    this.members = members;
    const index = this.gossip.inspect().spaces.version(MEMBERS_NAMESPACE)[2];
    this.#deps.membersListed?.(members, index === this.#cachedMembersIndex);
    this.#listener.hosts([...members.values()].map(({ address }) => parseNodeHost(address)));
  }

  #write({ key, value }: EndpointWrite): void {
    this.#driver.submit({ kind: "write", key, ...(value === undefined ? {} : { value }) });
  }

  #snapshot(): GossipCache {
    const { spaces } = this.gossip.inspect();
    const owners = STORE_NAMESPACES.map((owner) => {
      const values = spaces.values(owner).map(([key, value]): [string, string] => [key, value]);
      return {
        owner,
        index: spaces.version(owner)[2],
        values,
        signed: this.#guard.getSignature(owner),
      };
    });
    return { owners };
  }
}

/** The body of `GET /skein/v1/gossip`. `getRelay` gives the manager that relays a link. */
function buildGossipStatus(
  gossip: Gossip,
  now: Instant,
  traffic: GossipTrafficStats,
  getRelay: (link: number) => NodeId | undefined,
): GossipResponse {
  const state = gossip.inspect();
  const { self, members, verdicts, detector, links, rings, tree } = state;
  const getName = (id: NodeId): string => members.get(id)?.facts.name ?? id;
  return {
    node: { id: self, name: getName(self) },
    isolated: verdicts.isIsolated(),
    health: detector.health(),
    links: links.openCount(),
    shape: rings.isMesh() ? "mesh" : "rings",
    lazyLinks: tree.lazyCount(),
    members: members.list().map((member) => {
      const relay = getRelay(links.to(member.id) ?? 0);
      const by = relay === undefined ? {} : { relayedBy: getName(relay) };
      return { ...memberStatus(state, member, now), ...by };
    }),
    rings: rings.isMesh() ? [] : rings.list().map((ring) => ring.map(getName)),
    traffic,
  };
}

function memberStatus(
  state: Readonly<GossipState>,
  member: GossipMemberEntry,
  now: Instant,
): GossipMember {
  const { self, members, rings, links, detector, spaces, suspicions } = state;
  const { id, facts: info, epoch, round, evidence, since } = member;
  const isLive = (other: NodeId): boolean => members.isLive(other);
  const rtt = detector.getRtt(id);
  const suspicion = suspicions.get(id);
  const [, , version] = spaces.version(id);
  return {
    id,
    ...info,
    state: member.state,
    ...(evidence === undefined ? {} : { evidence }),
    epoch,
    round,
    sinceMs: now - since,
    version,
    keys: spaces.values(id).length,
    linked: id !== self && links.to(id) !== undefined,
    observed: detector.observed().includes(id),
    observers: rings
      .observers(id, isLive)
      .map((observer) => members.get(observer)?.facts.name ?? observer),
    ...(rtt === undefined ? {} : { rttMs: rtt }),
    ...(suspicion === undefined
      ? {}
      : {
          suspectedBy: [...suspicion.silent, ...suspicion.refused],
          judgedInMs: suspicion.until - now,
        }),
  };
}
